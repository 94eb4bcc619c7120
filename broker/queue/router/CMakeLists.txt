weir_library(broker_queue_router
    SOURCES active.c front.c ids.c job.c look.c order.c permission.c prepare.c pacer.c poll.c receive.c samples.c send.c settle.c
    LINK aws broker_queue_core broker_stream_history broker_stream_quota broker_stream_route)
