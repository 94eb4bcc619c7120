weir_library(controller_layout SOURCES layout.c LINK base)
