weir_library(broker_api
    SOURCES api.c expiry.c history.c hot_keys.c put.c read.c reply.c archived.c tell.c workers.c subscribe.c resolve.c mark.c tip.c status.c limits.c load.c metrics.c slots.c
    LINK base proto_wire proto_codec proto_schema proto_net proto_route broker_crypt broker_history broker_shard)
