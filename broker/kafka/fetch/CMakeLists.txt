weir_library(broker_kafka_fetch
    SOURCES fetch.c offsets.c part.c
    LINK broker_kafka broker_kafka_access broker_stream_api)
