weir_library(analytics_configuration SOURCES configuration.c sql.c template.c LINK aws)
