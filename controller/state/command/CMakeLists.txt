weir_library(controller_state_command
    SOURCES command.c known.c version.c bootstrap.c register_broker.c broker_down.c create_stream.c delete_stream.c
            change_retention.c electing.c force_recover.c skip_damage.c active.c stable.c moves.c broker_control.c shards_dropped.c allocate_producers.c replicas_made.c
            place.c reshard.c reshard_advance.c scale.c stream_control.c attributes.c consumers.c tags.c teams.c account.c ring.c encryption.c kafka_split.c kafka_topic.c leases.c
            lease_checkpoint.c lease_adopt.c lease_former.c lease_start.c balance.c held_shards.c renew.c origin.c rights.c rights_events.c rights_upgrade.c definitions.c flows.c rejected.c erasure.c usage.c kafka_groups.c tables.c table_items.c table_history.c events.c
            queues.c queue_settings.c queue_layouts.c queue_tasks.c queue_undo.c queue_upkeep.c topics.c topic_places.c topic_cursors.c subscriptions.c
            archive.c archive_control.c archive_cover.c archive_key.c archive_rows.c archive_resume.c archive_renew.c archive_undo.c archive_positions.c site.c handover.c site_start.c escrow.c escrow_streams.c reseal.c principals.c
    LINK archive identity lib_team lib_kafka_topic setting_stream delivery_spec flow controller_state controller_state_db controller_core controller_core_moves controller_core_site dynamodb proto_route proto_schema base)
