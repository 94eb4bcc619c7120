weir_library(risk SOURCES risk.c LINK base)
