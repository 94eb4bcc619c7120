# The stores of the records that flows could not use, for workers and tools.
weir_library(rejected SOURCES calls.c cursor.c keep.c read.c record.c source.c LINK flow weir_client proto_schema base)
