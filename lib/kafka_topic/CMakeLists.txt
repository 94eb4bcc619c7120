weir_library(lib_kafka_topic SOURCES settings.c LINK base proto_schema)
