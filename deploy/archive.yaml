# Has the cluster of compose.yaml archive all of its streams, queues and topics in an S3 store (docs/operating/archive.md):
#
#   export WEIR_ARCHIVE_S3=https://store.example:9000 WEIR_ARCHIVE_BUCKET=weir WEIR_ARCHIVE_PATH_STYLE=true
#   export WEIR_ARCHIVE_ACCESS_KEY_ID=... WEIR_ARCHIVE_SECRET_ACCESS_KEY=...
#   (umask 077; set -C; docker run --rm --log-driver none weir weirctl archive key create - >recovery.key)
#   export WEIR_ARCHIVE_RECOVERY_KEY=$(sed -n 's/^public = //p' recovery.key)
#   docker compose -f deploy/compose.yaml -f deploy/archive.yaml up -d
#
# Keep recovery.key secret, and on another machine. With it and the store, a lost cluster can be restored (docs/operating/archive.md).
# On a second machine, WEIR_ARCHIVE_STANDBY=b makes a standby (docs/operating/standby.md).
services:
  certificates:
    environment:
      WEIR_ARCHIVE_STANDBY: ${WEIR_ARCHIVE_STANDBY:-}

  # Applies the variables whenever they have changed, and is healthy then. It stays, as `up --wait` fails if a service ends.
  archive:
    image: ${WEIR_IMAGE:-weir}
    command: [archive, --stay]
    restart: on-failure:3
    read_only: true
    tmpfs: ["/run/weir:uid=7311,gid=7311,mode=0700", "/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    healthcheck:
      test: ["CMD", "test", "-e", "/run/weir/archive.done"]
      interval: 5s
      start_period: 10m
    depends_on:
      certificates: {condition: service_completed_successfully}
    environment:
      WEIR_CONTROLLERS: 1=172.30.73.11:7301,2=172.30.73.12:7302,3=172.30.73.13:7303
      WEIR_ARCHIVE_S3: ${WEIR_ARCHIVE_S3:?the URL of the object store}
      WEIR_ARCHIVE_BUCKET: ${WEIR_ARCHIVE_BUCKET:?the bucket}
      WEIR_ARCHIVE_PREFIX: ${WEIR_ARCHIVE_PREFIX:-}
      WEIR_ARCHIVE_REGION: ${WEIR_ARCHIVE_REGION:-}
      WEIR_ARCHIVE_PATH_STYLE: ${WEIR_ARCHIVE_PATH_STYLE:-false}
      WEIR_ARCHIVE_LAG: ${WEIR_ARCHIVE_LAG:-}
      WEIR_ARCHIVE_RECOVERY_KEY: ${WEIR_ARCHIVE_RECOVERY_KEY:-}
      WEIR_ARCHIVE_KEEP: ${WEIR_ARCHIVE_KEEP:-}
      WEIR_ARCHIVE_ALLOW_CLEAR: ${WEIR_ARCHIVE_ALLOW_CLEAR:-false}
      WEIR_ARCHIVE_STANDBY: ${WEIR_ARCHIVE_STANDBY:-}
      AWS_ACCESS_KEY_ID: ${WEIR_ARCHIVE_ACCESS_KEY_ID:?the access key for the store}
      AWS_SECRET_ACCESS_KEY: ${WEIR_ARCHIVE_SECRET_ACCESS_KEY:?its secret}
    networks: [weir]
    volumes: ["client-certificates:/etc/weir/certs:ro", "authority:/etc/weir/authority:ro"]

  # Before the first start of a restored site: docker compose run --rm -T keys <recovery.key
  keys:
    image: ${WEIR_IMAGE:-weir}
    command: [weir-archivist, fetch-keys, --recovery-key=-, --out=/etc/weir/authority]
    profiles: [tools]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    healthcheck: {disable: true}
    environment:
      WEIR_ARCHIVE_S3: ${WEIR_ARCHIVE_S3:?the URL of the object store}
      WEIR_ARCHIVE_BUCKET: ${WEIR_ARCHIVE_BUCKET:?the bucket}
      WEIR_ARCHIVE_PREFIX: ${WEIR_ARCHIVE_PREFIX:-}
      WEIR_ARCHIVE_REGION: ${WEIR_ARCHIVE_REGION:-us-east-1}
      WEIR_ARCHIVE_PATH_STYLE: ${WEIR_ARCHIVE_PATH_STYLE:-false}
      AWS_ACCESS_KEY_ID: ${WEIR_ARCHIVE_ACCESS_KEY_ID:?the access key for the store}
      AWS_SECRET_ACCESS_KEY: ${WEIR_ARCHIVE_SECRET_ACCESS_KEY:?its secret}
    networks: [weir]
    volumes: ["authority:/etc/weir/authority"]
