# Create the key first, and keep it out of git and the image:
#   echo "hex:$(openssl rand -hex 32)" > gwyh-keys
services:
  app:
    build: .
    init: true
    deploy:
      replicas: 3
    environment:
      # One cluster name for all services that talk to each other, and one service name for the replicas of each.
      GWYH_CLUSTER: shop
      GWYH_SERVICE: app
      # Compose's name for the service resolves to all replicas. The UDP port need not be published.
      GWYH_PEERS: app:6969
      GWYH_KEYS_FILE: /run/secrets/gwyh-keys
    secrets: [gwyh-keys]
    ports: ['127.0.0.1::3000']
    stop_grace_period: 60s

secrets:
  gwyh-keys:
    file: ./gwyh-keys
