# One endpoint for tests, http://localhost:4566: Weir's services, and moto for S3 and all others (docs/using/localstack.md).
#
#   docker build -t weir-dev --target dev -f deploy/docker/Dockerfile .
#   docker compose -f deploy/dev.yaml up
#
# For Kafka's clients on the host, add `command: [--kafka]` and the ports "127.0.0.1:9092-9094:9092-9094". For clients in other
# containers, the command is [--kafka-advertised, weir].
services:
  weir:
    image: weir-dev
    ports: ["127.0.0.1:4566:4566"]
    environment:
      WEIR_FORWARD: http://moto:5000
      # Firehose and hooks use this key there. moto accepts any; a real store needs its own.
      AWS_ACCESS_KEY_ID: test
      AWS_SECRET_ACCESS_KEY: test-secret
    depends_on:
      moto: {condition: service_healthy}

  moto:
    image: motoserver/moto
    healthcheck:
      test: [CMD, python3, -c, "import socket; socket.create_connection(('localhost', 5000))"]
      interval: 1s
      retries: 120
