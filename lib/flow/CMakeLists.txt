weir_library(flow SOURCES counts.c flaws.c extents.c flow.c totals.c tracker.c LINK base proto_schema)
