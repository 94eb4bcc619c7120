weir_library(broker_kafka_cluster SOURCES cluster.c LINK broker_kafka)
