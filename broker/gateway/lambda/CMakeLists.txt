weir_library(broker_gateway_lambda SOURCES lambda.c mappings.c rest.c settings.c
    LINK broker_gateway broker_queue_catalog delivery_spec topics aws base)
