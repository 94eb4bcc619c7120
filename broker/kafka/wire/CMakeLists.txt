weir_library(broker_kafka_wire SOURCES decode.c encode.c shape.c LINK base)
