# A broker's copy of the rows of queues.
weir_library(broker_catalog SOURCES catalog.c copy.c index.c LINK base proto_schema)
