weir_library(controller_state_db
    SOURCES db.c values.c schema.c copy.c digest.c counts.c brokers.c disks.c streams.c shards.c lineage.c moves.c account.c restored.c secrets.c rights.c mentions.c leases.c definitions.c definition_tags.c owner.c shares.c flows.c rejected.c erasures.c usage.c kafka_groups.c tables.c queues.c topics.c events.c archive.c
    LINK archive base dynamodb lib_team proto_schema PkgConfig::SQLITE)
