weir_library(identity SOURCES identity.c LINK base proto_schema)
