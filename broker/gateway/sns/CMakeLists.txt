weir_library(broker_gateway_sns
    SOURCES append.c attributes.c confirm.c protection.c publish.c request.c shapes.c sns.c subscribe.c subscriptions.c topics.c
    LINK broker_gateway broker_queue_catalog broker_gateway_keys topics iam_rights aws base)
