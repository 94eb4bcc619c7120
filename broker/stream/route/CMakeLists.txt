weir_library(broker_stream_route SOURCES attempt.c hop.c reply.c route.c LINK broker_payload_cache proto_net proto_route proto_schema)
