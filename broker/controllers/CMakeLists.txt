# What the controllers want of a broker, and what it tells them.
weir_library(broker_controllers
    SOURCES controllers.c orders.c moves.c clocks.c signing.c rights.c queues.c view.c data_keys.c
    LINK base proto_schema proto_net proto_route broker_catalog broker_disks broker_keys iam_rights broker_crypt broker_health broker_shard broker_peers)
target_compile_definitions(broker_controllers PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
