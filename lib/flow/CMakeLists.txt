weir_library(flow SOURCES counts.c flaws.c flow.c totals.c tracker.c LINK base proto_schema)
