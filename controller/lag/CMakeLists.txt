weir_library(controller_lag SOURCES lag.c trend.c LINK base)
