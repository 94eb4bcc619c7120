# What brokers and workers share of SNS.
weir_library(topics
    SOURCES endpoint.c filter_compile.c filter_fields.c filter_match.c index.c intervals.c patterns.c subscription_line.c
    LINK topics_envelope aws base m)
weir_library(topics_envelope SOURCES envelope.c retry.c LINK base proto_schema m)
