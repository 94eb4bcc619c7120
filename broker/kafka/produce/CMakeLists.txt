weir_library(broker_kafka_produce
    SOURCES check.c ids.c pipeline.c produce.c refused.c
    LINK broker_kafka broker_kafka_access broker_stream_api kafka_batch lib_kafka_topic)
