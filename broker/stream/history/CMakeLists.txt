weir_library(broker_stream_history SOURCES history.c meter.c LINK base usage proto_schema)
