weir_library(usage SOURCES usage.c owner.c LINK base lib_team proto_schema)
weir_library(usage_prices SOURCES prices.c LINK usage record record_file)
