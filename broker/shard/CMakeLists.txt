weir_library(broker_shard
    SOURCES observe.c gaps.c shards.c effects.c disk.c deadlines.c put.c receive.c resign.c move.c archive.c resume.c rebuild.c producer_table.c producer_snapshot.c token_table.c
    LINK base proto_wire proto_codec broker_replica broker_log broker_crypt broker_kept)
