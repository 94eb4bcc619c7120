weir_library(broker_route SOURCES attempt.c route.c LINK proto_net proto_route proto_schema)
