# What brokers and workers share of SNS.
weir_library(topics
    SOURCES filter_compile.c filter_fields.c filter_match.c index.c intervals.c
    LINK base m)
