# Adds Kafka's protocol, with TLS and SASL, to the cluster of compose.yaml (docs/operating/install.md):
#
#   docker compose -f deploy/compose.yaml -f deploy/kafka.yaml up -d
#
# A client connects to every broker, at the address that the broker names. So each has two listeners:
#
#   for containers in the cluster's network   broker-1:9092, broker-2:9092 and broker-3:9092
#   for the host, through published ports     127.0.0.1:19092 to 19094; for other machines, set WEIR_HOST and WEIR_BIND
#
# The brokers' certificates have these names already. To policies, the second listener is the VPC endpoint "outside".
x-listeners: &listeners
  WEIR_KAFKA_LISTEN_PORT: 9092
  WEIR_KAFKA_ENDPOINTS: outside=0.0.0.0:19092

services:
  broker-1:
    environment:
      <<: *listeners
      WEIR_KAFKA_ADVERTISED: tls=broker-1,outside=${WEIR_HOST:-127.0.0.1}:19092
    ports: ["${WEIR_BIND:-127.0.0.1}:19092:19092"]

  broker-2:
    environment:
      <<: *listeners
      WEIR_KAFKA_ADVERTISED: tls=broker-2,outside=${WEIR_HOST:-127.0.0.1}:19093
    ports: ["${WEIR_BIND:-127.0.0.1}:19093:19092"]

  broker-3:
    environment:
      <<: *listeners
      WEIR_KAFKA_ADVERTISED: tls=broker-3,outside=${WEIR_HOST:-127.0.0.1}:19094
    ports: ["${WEIR_BIND:-127.0.0.1}:19094:19092"]
