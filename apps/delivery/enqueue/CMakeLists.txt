weir_library(delivery_enqueue SOURCES enqueue.c LINK weir_client)
