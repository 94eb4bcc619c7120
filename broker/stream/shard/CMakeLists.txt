weir_library(broker_payload_cache SOURCES payload_cache.c LINK base proto_wire)
weir_library(broker_stream_shard
    SOURCES base.c observe.c ordinals.c lookup.c feed.c floor.c gaps.c shards.c effects.c disk.c deadlines.c due.c prefetch.c put.c readers.c receive.c resign.c move.c archive.c resume.c rebuild.c producer_chain.c producer_table.c producer_snapshot.c spill.c token_filter.c token_table.c
    LINK base proto_wire proto_codec broker_replica broker_storage_log broker_storage_crypt broker_payload_cache)
