weir_library(broker_stream_quota SOURCES quota.c LINK base lib_team proto_schema)
