weir_library(broker_gateway_analytics SOURCES analytics.c change.c describe.c worker.c
    LINK broker_gateway analytics_configuration)
