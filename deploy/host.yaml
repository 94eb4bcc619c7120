# One host of a cluster: a controller, a broker, the workers and the console, on the host's network. /etc/weir has the files that
# `weirctl certificates` created for this host (docs/operating/install.md).
#
#   docker compose -f host.yaml up -d                                      the first three hosts
#   docker compose -f host.yaml up -d broker delivery analyst archivist    further hosts, which have no controller
#
# Settings: WEIR_IMAGE (weir), and the keys of docs/reference/configuration.md in /etc/weir/*.conf.
x-server: &server
  image: ${WEIR_IMAGE:-weir}
  restart: unless-stopped
  network_mode: host
  read_only: true
  tmpfs: ["/tmp"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 60s
  ulimits: {core: 0}
  depends_on:
    files: {condition: service_completed_successfully}
  logging: {driver: json-file, options: {max-size: 20m, max-file: "3"}}

x-healthcheck: &healthcheck
  interval: 5s
  timeout: 5s
  start_period: 20s
  retries: 3

services:
  # Files that an administrator has copied there are root's: the servers read them by their group.
  files:
    image: ${WEIR_IMAGE:-weir}
    user: "0:0"
    entrypoint: [sh, -c, "chgrp -R weir /etc/weir && chmod -R g+rX /etc/weir"]
    restart: "no"
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    cap_add: [CHOWN, FOWNER, DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    healthcheck: {disable: true}
    volumes: ["/etc/weir:/etc/weir"]

  controller:
    <<: *server
    entrypoint: [weir-controller, --config, /etc/weir/controller.conf]
    environment: {WEIR_DATA_DIR: /var/lib/weir/data}
    healthcheck: {<<: *healthcheck, test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/7301"]}
    volumes: ["controller:/var/lib/weir", "/etc/weir:/etc/weir:ro"]

  broker:
    <<: *server
    entrypoint: [weir-broker, --config, /etc/weir/broker.conf]
    environment: {WEIR_DATA_DIR: /var/lib/weir/data, WEIR_RUN_DIR: /etc/weir}
    healthcheck: {<<: *healthcheck, test: [CMD, /usr/lib/weir/healthcheck, --live]}
    volumes: ["broker:/var/lib/weir", "/etc/weir:/etc/weir:ro"]

  delivery:
    <<: *server
    entrypoint: [weir-delivery, --config, /etc/weir/delivery.conf]
    healthcheck: {<<: *healthcheck, test: [CMD, curl, -fsS, "http://127.0.0.1:9321/healthz"]}
    volumes: ["delivery:/var/lib/weir", "/etc/weir:/etc/weir:ro"]

  analyst:
    <<: *server
    entrypoint: [weir-analyst, --config, /etc/weir/analyst.conf]
    healthcheck: {<<: *healthcheck, test: [CMD, curl, -fsS, "http://127.0.0.1:9331/healthz"]}
    volumes: ["/var/tmp", "/etc/weir:/etc/weir:ro"]

  archivist:
    <<: *server
    entrypoint: [weir-archivist, --config, /etc/weir/archivist.conf]
    healthcheck: {<<: *healthcheck, test: [CMD, curl, -fsS, "http://127.0.0.1:9351/healthz"]}
    volumes: ["/etc/weir:/etc/weir:ro"]

  console:
    <<: *server
    entrypoint: [weir-console, --config, /etc/weir/console.conf]
    healthcheck: {<<: *healthcheck, test: [CMD, curl, -fsS, "http://127.0.0.1:9341/healthz"]}
    volumes: ["/etc/weir:/etc/weir:ro"]

volumes:
  controller:
  broker:
  delivery:
