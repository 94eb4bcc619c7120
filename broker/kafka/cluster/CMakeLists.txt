weir_library(broker_kafka_cluster SOURCES acls.c cluster.c log_dirs.c LINK broker_kafka broker_kafka_access broker_kafka_topics)
