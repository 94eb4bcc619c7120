weir_library(controller_rpc
    SOURCES controller.c dispatch.c members.c starts.c standing.c trust.c rejoin.c reach.c agreement.c hashes.c checkpoint.c gather.c backup.c metrics.c metadata.c status.c lost.c
            streams.c deletions.c changed.c judge.c queues.c judge_queues.c judge_definitions.c judge_streams.c judge_topics.c judgment.c identity.c tables.c ring_control.c data_keys.c held_shards.c force_recover.c skip_damage.c risks.c moves_status.c events.c
            topics.c topic_import.c topic_workers.c topic_status.c topic_secrets.c archive.c site_files.c site_stage.c kafka_groups.c
    LINK controller_active controller_context controller_gateway iam_rights lib_kafka_topic setting_stream lib_team controller_raft controller_core controller_state controller_state_secret aws delivery_spec dynamodb process topics
         proto_net proto_schema base PkgConfig::UV)
target_compile_definitions(controller_rpc PRIVATE WEIR_SOFTWARE="weir ${PROJECT_VERSION}")
