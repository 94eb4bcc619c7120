weir_library(controller_active
    SOURCES duties.c
            cluster/admission.c cluster/balance.c cluster/balance_status.c cluster/brokers.c cluster/copies.c cluster/damage.c
            cluster/disks.c cluster/drops.c cluster/elections.c cluster/fitness.c cluster/leaders.c cluster/moves.c cluster/moves_send.c
            cluster/own_clock.c cluster/recall.c cluster/rejoins.c cluster/replicas.c cluster/settings.c cluster/sizes.c cluster/stamps.c
            cluster/stamps_file.c
            keys/reseal.c keys/ring.c keys/ring_uses.c keys/sealing.c keys/tokens.c
            rights/providers.c rights/rights.c rights/store_credentials.c rights/user_info.c
            consumers/app_undo.c consumers/applications.c consumers/consumers.c consumers/kafka_commits.c consumers/kafka_groups.c
            consumers/kafka_positions.c consumers/kafka_unmoved.c consumers/kcl.c consumers/kcl_adopt.c consumers/kcl_control.c
            consumers/kcl_deleted.c consumers/kcl_others.c consumers/lags.c consumers/lease_failures.c consumers/leases.c consumers/trends.c
            consumers/ttl.c
            queues/ledgers.c queues/queue_feed.c queues/queue_upkeep.c queues/space.c queues/surveys.c queues/topic_archives.c
            queues/topic_space.c
            archive/archive.c archive/archive_change.c archive/archive_cover.c archive/archive_disks.c archive/archive_recovery.c
            archive/archive_keys.c archive/archive_recovery_key.c archive/archive_safe.c archive/archive_status.c archive/archive_sync.c archive/archive_undo.c archive/escrow_feed.c archive/escrow_page.c
            archive/escrow_access.c archive/escrow_return.c
            site/archive_calls.c site/site.c site/site_claims.c site/site_holdings.c site/site_lost.c site/site_switch.c site/standby.c
            site/standby_control.c site/standby_reports.c site/standby_services.c
            definitions/definitions.c definitions/registries.c definitions/sql_rules.c
            teams/owners.c teams/team_report.c teams/team_shares.c teams/team_sums.c teams/team_topics.c teams/teams.c teams/usage.c
            teams/usage_flows.c teams/usage_levels.c teams/usage_report.c
            streams/expiry.c streams/resumes.c streams/scaling.c streams/seals.c streams/settle.c
            health/flows.c health/flows_archive.c health/flows_counts.c health/flows_definitions.c health/flows_keys.c health/flows_losses.c
            health/flows_queues.c health/flows_readers.c health/flows_topics.c health/compaction.c health/rejected.c health/sizes_warnings.c
            health/erasure_calls.c health/erasure_stages.c
            upgrade/archive_breaks.c upgrade/breaks.c upgrade/rights_breaks.c upgrade/versions.c
    LINK lib_kafka_topic oidc_fetch identity lib_team risk flow delivery_spec archive archive_recovery_key controller_context controller_core_balance controller_core_election controller_core controller_core_coordinator controller_core_lag controller_core_lease controller_core_moves
         controller_state controller_core_scaling controller_core_site controller_state_secret iam_rights usage dynamodb proto_wire proto_net proto_route proto_schema base)
