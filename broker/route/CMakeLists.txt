weir_library(broker_route SOURCES attempt.c hop.c route.c LINK broker_kept proto_net proto_route proto_schema)
