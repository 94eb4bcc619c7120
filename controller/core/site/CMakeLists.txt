weir_library(controller_core_site SOURCES fence.c site.c start.c LINK archive base proto_schema)
