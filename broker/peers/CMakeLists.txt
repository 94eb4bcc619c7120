# What brokers say to one another: batches to followers, their answers, pings, tips.
weir_library(broker_peers
    SOURCES peers.c appends.c receive.c tips.c whole.c alone.c heard.c pings.c presence.c
    LINK base proto_schema proto_net proto_route broker_health broker_tip broker_shard broker_api)
