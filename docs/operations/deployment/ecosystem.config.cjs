// Create the key first, keep it out of git, and copy it to every host:
//   (umask 077 && echo "hex:$(openssl rand -hex 32)" > gwyh-keys)
module.exports = {
  apps: [
    {
      name: 'app',
      script: 'dist/main.js',
      exec_mode: 'cluster',
      instances: 3,
      // Call process.send?.('ready') after the join and app.listen(), as the deployment guide shows.
      wait_ready: true,
      listen_timeout: 30_000,
      kill_timeout: 70_000,
      env: {
        // One cluster name for all services that talk to each other, and one service name for the replicas of each.
        GWYH_CLUSTER: 'shop',
        GWYH_SERVICE: 'app',
        GWYH_KEYS_FILE: `${__dirname}/gwyh-keys`,
        // Your hosts. Open UDP 6969-6974 between them: two ports per instance.
        // With a single host, replace this line with GWYH_BIND: '127.0.0.1'.
        GWYH_PEERS: 'app-1.internal,app-2.internal',
      },
    },
  ],
};
