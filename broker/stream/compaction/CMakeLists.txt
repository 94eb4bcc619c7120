weir_library(broker_stream_compaction SOURCES base.c input.c key_map.c pass.c plan.c
    LINK base kafka_batch lib_kafka_topic proto_wire proto_codec)
