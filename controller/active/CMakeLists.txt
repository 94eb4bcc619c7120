weir_library(controller_active
    SOURCES duties.c admission.c stamps.c stamps_file.c versions.c breaks.c ttl.c recall.c elections.c replicas.c brokers.c rejoins.c drops.c disks.c fitness.c seals.c expiry.c settings.c sealing.c sizes.c sizes_warnings.c trends.c tokens.c rights.c rights_breaks.c
            ring.c ring_uses.c settle.c moves.c moves_send.c leaders.c leases.c lease_failures.c kafka_groups.c kafka_commits.c kafka_unmoved.c kafka_positions.c consumers.c applications.c app_undo.c kcl.c kcl_adopt.c kcl_control.c kcl_deleted.c kcl_others.c scaling.c balance.c balance_status.c definitions.c registries.c
            queue_feed.c queue_upkeep.c ledgers.c archive.c archive_cover.c archive_disks.c archive_recovery.c archive_safe.c
            archive_status.c resumes.c site.c site_claims.c site_holdings.c site_lost.c site_switch.c standby.c standby_control.c standby_reports.c own_clock.c providers.c user_info.c usage.c usage_flows.c usage_levels.c owners.c topic_archives.c usage_report.c
            copies.c damage.c surveys.c escrow_page.c escrow_feed.c escrow_return.c reseal.c
            flows.c flows_counts.c flows_losses.c flows_definitions.c flows_keys.c flows_queues.c flows_readers.c flows_topics.c rejected.c space.c teams.c topic_space.c store_credentials.c sql_rules.c
    LINK lib_kafka_topic oidc_fetch identity lib_team risk flow delivery_spec archive delivery_spec controller_context controller_core_balance controller_core_election controller_core controller_core_coordinator controller_core_lag controller_core_lease controller_core_moves
         controller_state controller_core_scaling controller_state_secret iam_rights usage dynamodb proto_wire proto_net proto_route proto_schema base)
