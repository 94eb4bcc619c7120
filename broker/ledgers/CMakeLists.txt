weir_library(broker_ledgers
    SOURCES ledgers.c leadership.c load.c calls.c outbox.c read.c cache.c requests.c streams.c cursors.c orders.c report.c metrics.c
    LINK base proto_wire proto_codec proto_schema proto_net proto_route broker_catalog broker_crypt broker_queue broker_route broker_shard)
