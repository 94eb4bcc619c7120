weir_library(broker_gateway_sqs
    SOURCES attributes.c batch.c calls.c errors.c permissions.c queues.c receive.c send.c settle.c shapes.c sqs.c tasks.c
    LINK broker_gateway broker_catalog broker_front iam_rights aws base)
