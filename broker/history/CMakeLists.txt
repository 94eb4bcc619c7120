weir_library(broker_history SOURCES history.c LINK base proto_schema)
