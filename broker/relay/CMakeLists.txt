# Moves the messages of FIFO topics from their entrances into their streams.
weir_library(broker_relay SOURCES relay.c LINK base proto_wire proto_schema broker_catalog broker_front broker_route)
