# Gives the cluster of compose.yaml the streams, queues and all else of a file (docs/using/setup-files.md):
#
#   export WEIR_SETUP_DIR=$PWD/pipeline      has weir.yaml and the files that it names; the user 7311 must be able to read them
#   export WEIR_SETUP_ENV=$PWD/weir.env      if it names variables: a line NAME=VALUE for each
#   docker compose -f deploy/compose.yaml -f deploy/setup.yaml up -d
#   docker compose -f deploy/compose.yaml -f deploy/setup.yaml run --rm setup apply      after a change of the file
services:
  # Applies the file, and is healthy then. It stays, as `up --wait` fails if a service ends.
  setup:
    image: ${WEIR_IMAGE:-weir}
    command: [apply, --stay]
    restart: on-failure:3
    read_only: true
    tmpfs: ["/run/weir:uid=7311,gid=7311,mode=0700", "/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    healthcheck:
      test: ["CMD", "test", "-e", "/run/weir/apply.done"]
      interval: 5s
      start_period: 10m
    depends_on:
      certificates: {condition: service_completed_successfully}
    env_file: ["${WEIR_SETUP_ENV:-.env}"]
    environment:
      WEIR_CONTROLLERS: 1=172.30.73.11:7301,2=172.30.73.12:7302,3=172.30.73.13:7303
      WEIR_ARCHIVE_STANDBY: ${WEIR_ARCHIVE_STANDBY:-}
    networks: [weir]
    volumes: ["client-certificates:/etc/weir/certs:ro", "${WEIR_SETUP_DIR:?the directory of weir.yaml}:/etc/weir/setup:ro"]
