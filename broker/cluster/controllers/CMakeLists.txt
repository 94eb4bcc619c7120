# What the controllers want of a broker, and what it tells them.
weir_library(broker_cluster_controllers
    SOURCES controllers.c addresses.c seen.c orders.c moves.c clocks.c signing.c rights.c queues.c escrow.c escrow_file.c view.c data_keys.c
    LINK base proto_schema proto_net proto_route broker_queue_catalog broker_storage_disks broker_gateway_keys iam_rights broker_storage_crypt broker_cluster_health broker_stream_shard broker_cluster_peers)
target_compile_definitions(broker_cluster_controllers PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
