weir_library(lib_kafka_topic SOURCES consumer.c settings.c LINK base proto_schema)
