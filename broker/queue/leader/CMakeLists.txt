weir_library(broker_queue_leader
    SOURCES ledgers.c leadership.c load.c survey.c calls.c outbox.c read.c cache.c requests.c streams.c expired.c backlog.c cursors.c orders.c report.c lanes.c teams.c gauges.c metrics.c
    LINK access base lib_team proto_wire proto_codec proto_schema proto_net proto_route broker_queue_catalog broker_storage_crypt broker_queue_core broker_queue_router broker_stream_history broker_stream_route broker_stream_shard)
