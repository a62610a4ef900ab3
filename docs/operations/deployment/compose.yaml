# A gateway and two services, each in a folder of its name. Create the key first, and keep it out of git and the images:
#   echo "hex:$(openssl rand -hex 32)" > gwyh-keys
x-member: &member
  init: true
  deploy:
    replicas: 2
  networks:
    default:
      # This name resolves to all replicas of all services. The UDP port need not be published.
      aliases: [shop-gossip]
  secrets: [gwyh-keys]
  stop_grace_period: 70s

x-cluster: &cluster
  GWYH_CLUSTER: shop
  GWYH_PEERS: shop-gossip:6969
  GWYH_KEYS_FILE: /run/secrets/gwyh-keys

services:
  gateway:
    <<: *member
    build: { context: gateway, dockerfile: ../Dockerfile }
    environment: { <<: *cluster, GWYH_SERVICE: gateway }
    ports: ['127.0.0.1::3000']
  orders:
    <<: *member
    build: { context: orders, dockerfile: ../Dockerfile }
    environment: { <<: *cluster, GWYH_SERVICE: orders }
  billing:
    <<: *member
    build: { context: billing, dockerfile: ../Dockerfile }
    environment: { <<: *cluster, GWYH_SERVICE: billing }

secrets:
  gwyh-keys:
    file: ./gwyh-keys
