weir_library(proto_route SOURCES image.c kafka.c kafka_chain.c route.c rows.c search.c update.c window.c LINK base proto_schema)
