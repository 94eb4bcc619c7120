weir_library(controller_core_site SOURCES site.c start.c LINK archive base proto_schema)
