weir_library(broker_front
    SOURCES active.c front.c ids.c job.c look.c order.c prepare.c pacer.c poll.c receive.c send.c settle.c
    LINK aws broker_queue broker_route)
