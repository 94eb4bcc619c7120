# A Weir cluster in containers on one machine: three controllers, three brokers in three zones, certificates of its own.
#
#   docker build -t weir -f deploy/docker/Dockerfile .
#   docker compose -f deploy/compose.yaml up -d
#   docker compose -f deploy/compose.yaml run --rm tools weirctl cluster status
#   docker compose -f deploy/compose.yaml --profile monitoring up -d      Prometheus and Grafana as well
#   docker compose -f deploy/compose.yaml -f deploy/kafka.yaml up -d      ports for Kafka's clients as well
#   docker compose -f deploy/compose.yaml -f deploy/archive.yaml up -d    all data is archived in an object store as well
#   docker compose -f deploy/compose.yaml -f deploy/setup.yaml up -d      with the streams, queues and all else of a file
#
# The console is at http://127.0.0.1:7380. Sign in with a key from: ... run --rm tools weirctl key create NAME --policy AdministratorAccess
#
# Addresses. Brokers report to their clients where they are, so that address must be good inside the network and on the host:
# each has a fixed one in 172.30.73.0/24, which a Linux host reaches directly. The Kinesis ports are published on the host
# as 7441 to 7443, the native ones as 7301 to 7303 and 7311 to 7313. For clients on other machines, and on Docker Desktop, set
#
#   WEIR_HOST  this machine's name or address, as the clients and the containers reach it: brokers report that one
#   WEIR_BIND  the address that the ports are published on (default 127.0.0.1): 0.0.0.0 for other machines
#
# Other settings: WEIR_IMAGE (weir), WEIR_CPUS, WEIR_MEMORY, and the keys of docs/reference/configuration.md that stand below as
# ${WEIR_...}. A key that does not needs a line there: WEIR_SCRUB_RATE: 64MiB
x-server: &server
  image: ${WEIR_IMAGE:-weir}
  restart: unless-stopped
  read_only: true
  tmpfs: ["/run/weir:uid=7311,gid=7311,mode=0700", "/tmp"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  pids_limit: 512
  init: true # a health check that times out leaves processes behind, which would use up that limit
  cpus: ${WEIR_CPUS:-2}
  mem_limit: ${WEIR_MEMORY:-1g}
  ulimits: {core: 0}
  depends_on:
    certificates: {condition: service_completed_successfully}
  logging: {driver: json-file, options: {max-size: 20m, max-file: "3"}}
  healthcheck: &healthcheck
    test: ["CMD", "/usr/lib/weir/healthcheck", "--live"]
    interval: 5s
    timeout: 5s
    start_period: 20s
    retries: 3

x-controllers: &controllers
  WEIR_CONTROLLERS: 1=172.30.73.11:7301,2=172.30.73.12:7302,3=172.30.73.13:7303
  WEIR_LOG_LEVEL: ${WEIR_LOG_LEVEL:-info}
  WEIR_LOG_FORMAT: ${WEIR_LOG_FORMAT:-text}

x-broker-environment: &broker
  <<: *controllers
  WEIR_METRICS_LISTEN: 0.0.0.0:9311
  WEIR_DISK_RESERVE: ${WEIR_DISK_RESERVE:-auto}
  WEIR_RING_BYTES: ${WEIR_RING_BYTES:-64MiB}
  WEIR_LIMIT_WRITE_BYTES: ${WEIR_LIMIT_WRITE_BYTES:-1MiB}
  WEIR_LIMIT_WRITE_RECORDS: ${WEIR_LIMIT_WRITE_RECORDS:-1000}
  WEIR_LIMIT_READ_BYTES: ${WEIR_LIMIT_READ_BYTES:-2MiB}
  WEIR_LIMIT_READ_CALLS: ${WEIR_LIMIT_READ_CALLS:-5}

services:
  # Makes the authority and all certificates, once, and ends. No server sees the authority's key.
  certificates:
    image: ${WEIR_IMAGE:-weir}
    command: [certificates]
    restart: "no"
    read_only: true
    tmpfs: ["/run/weir:uid=7311,gid=7311,mode=0700", "/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    network_mode: none
    logging: {driver: json-file} # --export prints keys, which must reach no log collector
    healthcheck: {disable: true}
    environment:
      WEIR_CERT_HOSTS: localhost,127.0.0.1,172.30.73.11,172.30.73.12,172.30.73.13,172.30.73.21,172.30.73.22,172.30.73.23,${WEIR_HOST:-localhost}
    volumes:
      - authority:/etc/weir/authority
      - controller-certificates:/etc/weir/issued/controller
      - broker-certificates:/etc/weir/issued/broker
      - client-certificates:/etc/weir/issued/client
      - worker-certificates:/etc/weir/issued/worker
      - console-certificates:/etc/weir/issued/console

  # docker compose run --rm tools weirctl ...
  tools:
    image: ${WEIR_IMAGE:-weir}
    command: [weirctl, cluster, status]
    profiles: [tools]
    read_only: true
    tmpfs: ["/run/weir:uid=7311,gid=7311,mode=0700", "/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    healthcheck: {disable: true}
    environment: *controllers
    networks: [weir]
    volumes: ["client-certificates:/etc/weir/certs:ro"]

  controller-1:
    <<: *server
    hostname: controller-1
    command: [controller]
    environment:
      <<: *controllers
      WEIR_LISTEN_PORT: 7301
      WEIR_METRICS_LISTEN: 0.0.0.0:9301
      WEIR_REGION: ${WEIR_REGION:-us-east-1}
      WEIR_ACCOUNT_ID: ${WEIR_ACCOUNT_ID:-000000000000}
      WEIR_HOLD_UPGRADE: ${WEIR_HOLD_UPGRADE:-false}
    ports: ["${WEIR_BIND:-127.0.0.1}:7301:7301"]
    networks: {weir: {ipv4_address: 172.30.73.11}}
    volumes: ["controller-1:/var/lib/weir", "controller-certificates:/etc/weir/certs:ro"]

  controller-2:
    <<: *server
    hostname: controller-2
    command: [controller]
    environment:
      <<: *controllers
      WEIR_LISTEN_PORT: 7302
      WEIR_METRICS_LISTEN: 0.0.0.0:9301
      WEIR_REGION: ${WEIR_REGION:-us-east-1}
      WEIR_ACCOUNT_ID: ${WEIR_ACCOUNT_ID:-000000000000}
      WEIR_HOLD_UPGRADE: ${WEIR_HOLD_UPGRADE:-false}
    ports: ["${WEIR_BIND:-127.0.0.1}:7302:7302"]
    networks: {weir: {ipv4_address: 172.30.73.12}}
    volumes: ["controller-2:/var/lib/weir", "controller-certificates:/etc/weir/certs:ro"]

  controller-3:
    <<: *server
    hostname: controller-3
    command: [controller]
    environment:
      <<: *controllers
      WEIR_LISTEN_PORT: 7303
      WEIR_METRICS_LISTEN: 0.0.0.0:9301
      WEIR_REGION: ${WEIR_REGION:-us-east-1}
      WEIR_ACCOUNT_ID: ${WEIR_ACCOUNT_ID:-000000000000}
      WEIR_HOLD_UPGRADE: ${WEIR_HOLD_UPGRADE:-false}
    ports: ["${WEIR_BIND:-127.0.0.1}:7303:7303"]
    networks: {weir: {ipv4_address: 172.30.73.13}}
    volumes: ["controller-3:/var/lib/weir", "controller-certificates:/etc/weir/certs:ro"]

  broker-1:
    <<: *server
    hostname: broker-1
    command: [broker]
    environment:
      <<: *broker
      WEIR_ZONE: a
      WEIR_LISTEN_PORT: 7311
      WEIR_KINESIS_LISTEN_PORT: 7441
      WEIR_ADVERTISED_HOST: ${WEIR_HOST:-172.30.73.21}
    ports: ["${WEIR_BIND:-127.0.0.1}:7311:7311", "${WEIR_BIND:-127.0.0.1}:7441:7441"]
    networks: {weir: {ipv4_address: 172.30.73.21}}
    volumes: ["broker-1:/var/lib/weir", "broker-certificates:/etc/weir/certs:ro"]

  broker-2:
    <<: *server
    hostname: broker-2
    command: [broker]
    environment:
      <<: *broker
      WEIR_ZONE: b
      WEIR_LISTEN_PORT: 7312
      WEIR_KINESIS_LISTEN_PORT: 7442
      WEIR_ADVERTISED_HOST: ${WEIR_HOST:-172.30.73.22}
    ports: ["${WEIR_BIND:-127.0.0.1}:7312:7312", "${WEIR_BIND:-127.0.0.1}:7442:7442"]
    networks: {weir: {ipv4_address: 172.30.73.22}}
    volumes: ["broker-2:/var/lib/weir", "broker-certificates:/etc/weir/certs:ro"]

  broker-3:
    <<: *server
    hostname: broker-3
    command: [broker]
    environment:
      <<: *broker
      WEIR_ZONE: c
      WEIR_LISTEN_PORT: 7313
      WEIR_KINESIS_LISTEN_PORT: 7443
      WEIR_ADVERTISED_HOST: ${WEIR_HOST:-172.30.73.23}
    ports: ["${WEIR_BIND:-127.0.0.1}:7313:7313", "${WEIR_BIND:-127.0.0.1}:7443:7443"]
    networks: {weir: {ipv4_address: 172.30.73.23}}
    volumes: ["broker-3:/var/lib/weir", "broker-certificates:/etc/weir/certs:ro"]

  # Delivers streams into stores and databases (docs/using/delivery.md); a target that is a folder is /var/lib/weir here.
  delivery:
    <<: *server
    hostname: delivery-1
    command: [delivery]
    environment:
      <<: *controllers
      WEIR_METRICS_LISTEN: 0.0.0.0:9321
    networks: [weir]
    volumes: ["delivery:/var/lib/weir", "worker-certificates:/etc/weir/certs:ro"]

  # Runs SQL applications (docs/using/analytics.md).
  analyst:
    <<: *server
    hostname: analyst-1
    command: [analyst]
    environment:
      <<: *controllers
      WEIR_METRICS_LISTEN: 0.0.0.0:9331
    networks: [weir]
    volumes: ["worker-certificates:/etc/weir/certs:ro", "/var/tmp"] # the latter for windows that need more than memory

  # Copies streams to the archive (docs/operating/archive.md); a target that is a folder is /var/lib/weir here.
  archivist:
    <<: *server
    hostname: archivist-1
    command: [archivist]
    environment:
      <<: *controllers
      WEIR_METRICS_LISTEN: 0.0.0.0:9351
    networks: [weir]
    volumes: ["archivist:/var/lib/weir", "worker-certificates:/etc/weir/certs:ro"]

  # The web console (docs/using/console.md). It has no TLS here, so its port is published on loopback whatever WEIR_BIND says.
  console:
    <<: *server
    hostname: console-1
    command: [console]
    environment:
      <<: *controllers
      WEIR_LISTEN: 0.0.0.0:7380
      WEIR_PUBLIC_URL: http://127.0.0.1:7380
      WEIR_TRUSTED_PROXIES: 172.30.73.1,192.168.65.1 # where the host's connections come from: Linux, Docker Desktop
      WEIR_API_ENDPOINT: https://${WEIR_HOST:-172.30.73.21}:7441
      WEIR_METRICS_LISTEN: 0.0.0.0:9341
      # Single sign-on (docs/operating/single-sign-on.md). A client's secret and a private CA are files that you must mount.
      WEIR_OIDC_ISSUER: ${WEIR_OIDC_ISSUER:-}
      WEIR_OIDC_CLIENT_ID: ${WEIR_OIDC_CLIENT_ID:-}
      WEIR_OIDC_CLIENT_SECRET_FILE: ${WEIR_OIDC_CLIENT_SECRET_FILE:-}
      WEIR_OIDC_CA_FILE: ${WEIR_OIDC_CA_FILE:-}
      WEIR_OIDC_ROLES: ${WEIR_OIDC_ROLES:-}
      WEIR_OIDC_GROUPS_CLAIM: ${WEIR_OIDC_GROUPS_CLAIM:-}
      WEIR_OIDC_SCOPES: ${WEIR_OIDC_SCOPES:-}
      WEIR_OIDC_SIGN_OUT_URL: ${WEIR_OIDC_SIGN_OUT_URL:-}
    ports: ["127.0.0.1:7380:7380"]
    networks: [weir]
    volumes: ["console-certificates:/etc/weir/certs:ro"]

  # Prometheus and Grafana have no login, so their ports are published on loopback whatever WEIR_BIND says.
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v2.53.4}
    profiles: [monitoring]
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus, --storage.tsdb.retention.time=15d]
    ports: ["127.0.0.1:9090:9090"]
    networks: [weir]
    cpus: 1
    mem_limit: 1g
    volumes: ["./monitoring:/etc/prometheus:ro", "prometheus:/prometheus"]

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:11.6.0}
    profiles: [monitoring]
    restart: unless-stopped
    depends_on: [prometheus]
    environment:
      # Dashboards for whoever reaches the port; nobody logs in, so there is no default password.
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_USERS_ALLOW_SIGN_UP: "false"
    ports: ["127.0.0.1:3000:3000"]
    networks: [weir]
    cpus: 1
    mem_limit: 512m
    volumes: ["./monitoring/grafana/provisioning:/etc/grafana/provisioning:ro", "./monitoring/grafana/dashboards:/var/lib/grafana/dashboards:ro", "grafana:/var/lib/grafana"]

networks:
  weir:
    ipam: {config: [{subnet: 172.30.73.0/24}]}

volumes:
  authority:
  controller-certificates:
  broker-certificates:
  client-certificates:
  worker-certificates:
  console-certificates:
  delivery:
  archivist:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
  prometheus:
  grafana:
