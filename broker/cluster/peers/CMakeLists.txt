# What brokers say to one another: batches to followers, their answers, pings, tips.
weir_library(broker_cluster_peers
    SOURCES peers.c assigned.c appends.c lanes.c receive.c tips.c under_replicated.c isolated.c heard.c pings.c presence.c
    LINK base risk proto_schema proto_net proto_route broker_cluster_health broker_replica broker_stream_shard broker_stream_api)
