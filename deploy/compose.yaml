# A cluster on one machine: ZooKeeper, three bookies, two brokers, and what repairs copies. From the repository:
#   docker compose -f deploy/compose.yaml up
# then http://127.0.0.1:8080 and http://127.0.0.1:8081, or pulsar://127.0.0.1:6650 and pulsar://127.0.0.1:6651.
# `down` keeps the data, `down --volumes` deletes it.
# Brokers ask who you are. The token of an admin:
#   export DAYBOOK_TOKEN=$(docker compose -f deploy/compose.yaml exec -T broker-1 cat /data/admin.token)
# Prometheus needs the token in /credentials/metrics.token.
name: daybook

x-daybook: &daybook
  image: daybook:latest
  # Only the service `keys` builds it. Parallel builds of one tag can collide.
  pull_policy: never
  restart: unless-stopped
  read_only: true
  security_opt: [no-new-privileges:true]
  cap_drop: [ALL]
  depends_on: { zookeeper: { condition: service_started }, credentials: { condition: service_completed_successfully } }

x-environment: &environment
  DAYBOOK_METADATA: zk://zookeeper:2181/daybook
  DAYBOOK_HOST: 0.0.0.0
  DAYBOOK_CLUSTER_SECRET: file:/credentials/cluster.secret
  DAYBOOK_METADATA_CREDENTIALS: file:/credentials/metadata.credentials
  DAYBOOK_METRICS_TOKEN: file:/credentials/metrics.token

x-bookie: &bookie
  <<: *daybook
  command: [bookie]
  # A clean end takes seconds; a bookie that is to leave for good is told so before: daybook bookie leave.
  stop_grace_period: 2m

x-broker: &broker
  <<: *daybook
  command: [broker, --set, managedLedgerDefaultEnsembleSize=3, --set, managedLedgerDefaultWriteQuorum=3, --set, managedLedgerDefaultAckQuorum=2]
  volumes: ["keys:/data:ro", "credentials:/credentials:ro"]

x-broker-environment: &broker-environment
  <<: *environment
  DAYBOOK_CONFIG: /data/settings.json
  # For commands in the container.
  DAYBOOK_TOKEN: file:/data/admin.token

services:
  # Makes a key, the token of an admin, and the settings that go with them, the first time.
  keys:
    <<: *daybook
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    # Every `up` builds, so that the image is never older than this file.
    pull_policy: build
    command: [tokens, init, --folder, /data]
    restart: "no"
    depends_on: []
    volumes: [keys:/data]

  # The same for the credentials of bookies, ZooKeeper and metrics. Their volume is separate, so that only brokers see the key.
  credentials:
    <<: *daybook
    command: [tokens, init-cluster, --folder, /data]
    restart: "no"
    depends_on: { keys: { condition: service_completed_successfully } }
    volumes: [credentials:/data]

  zookeeper:
    image: docker.io/library/zookeeper:3.9
    restart: unless-stopped
    environment:
      ZOO_CFG_EXTRA: admin.enableServer=false
      # In hours. The image's default of 0 keeps every snapshot and log, until the disk is full.
      ZOO_AUTOPURGE_PURGEINTERVAL: 24
      ZOO_AUTOPURGE_SNAPRETAINCOUNT: 5
    volumes: [zookeeper:/data, zookeeper-log:/datalog]

  bookie-1:
    <<: *bookie
    environment: { <<: *environment, DAYBOOK_BOOKIE_ID: bookie-1, DAYBOOK_ADVERTISED_ADDRESS: "bookie-1:3181", DAYBOOK_DATA_DIRECTORY: /data }
    volumes: [bookie-1:/data, "credentials:/credentials:ro"]
  bookie-2:
    <<: *bookie
    environment: { <<: *environment, DAYBOOK_BOOKIE_ID: bookie-2, DAYBOOK_ADVERTISED_ADDRESS: "bookie-2:3181", DAYBOOK_DATA_DIRECTORY: /data }
    volumes: [bookie-2:/data, "credentials:/credentials:ro"]
  bookie-3:
    <<: *bookie
    environment: { <<: *environment, DAYBOOK_BOOKIE_ID: bookie-3, DAYBOOK_ADVERTISED_ADDRESS: "bookie-3:3181", DAYBOOK_DATA_DIRECTORY: /data }
    volumes: [bookie-3:/data, "credentials:/credentials:ro"]

  autorecovery:
    <<: *daybook
    command: [autorecovery]
    environment: { <<: *environment, DAYBOOK_LOST_BOOKIE_RECOVERY_DELAY: 60 }
    volumes: ["credentials:/credentials:ro"]

  broker-1:
    <<: *broker
    environment: { <<: *broker-environment, DAYBOOK_ADVERTISED_ADDRESS: "broker-1:8080" }
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:6650:6650"]
  broker-2:
    <<: *broker
    environment: { <<: *broker-environment, DAYBOOK_ADVERTISED_ADDRESS: "broker-2:8080" }
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:6651:6650"]

volumes:
  keys:
  credentials:
  zookeeper:
  zookeeper-log:
  bookie-1:
  bookie-2:
  bookie-3:
