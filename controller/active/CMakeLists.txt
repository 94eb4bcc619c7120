weir_library(controller_active
    SOURCES duties.c
            cluster/admission.c cluster/brokers.c cluster/rejoins.c cluster/disks.c cluster/fitness.c cluster/own_clock.c cluster/stamps.c
            cluster/stamps_file.c cluster/settings.c cluster/elections.c cluster/replicas.c cluster/recall.c cluster/leaders.c
            cluster/copies.c cluster/damage.c cluster/drops.c cluster/sizes.c cluster/moves.c cluster/moves_send.c cluster/balance.c
            cluster/balance_status.c
            keys/sealing.c keys/reseal.c keys/tokens.c keys/ring.c keys/ring_uses.c
            rights/rights.c rights/providers.c rights/user_info.c rights/store_credentials.c
            consumers/leases.c consumers/lease_failures.c consumers/consumers.c consumers/applications.c consumers/app_undo.c
            consumers/kafka_groups.c consumers/kafka_commits.c consumers/kafka_unmoved.c consumers/kafka_positions.c consumers/kcl.c
            consumers/kcl_adopt.c consumers/kcl_control.c consumers/kcl_deleted.c consumers/kcl_others.c consumers/ttl.c
            consumers/sizes_warnings.c consumers/trends.c
            queues/queue_feed.c queues/queue_upkeep.c queues/ledgers.c queues/surveys.c queues/topic_space.c queues/topic_archives.c
            queues/space.c
            archive/archive.c archive/archive_cover.c archive/archive_disks.c archive/archive_recovery.c archive/archive_safe.c
            archive/archive_status.c archive/escrow_page.c archive/escrow_feed.c archive/escrow_return.c
            site/site.c site/site_claims.c site/site_holdings.c site/site_lost.c site/site_switch.c site/standby.c site/standby_control.c
            site/standby_reports.c
            definitions/definitions.c definitions/registries.c definitions/sql_rules.c
            teams/teams.c teams/owners.c teams/usage.c teams/usage_flows.c teams/usage_levels.c teams/usage_report.c
            streams/settle.c streams/seals.c streams/resumes.c streams/expiry.c streams/scaling.c
            health/flows.c health/flows_counts.c health/flows_losses.c health/flows_definitions.c health/flows_keys.c health/flows_queues.c
            health/flows_readers.c health/flows_topics.c health/rejected.c
            upgrade/versions.c upgrade/breaks.c upgrade/rights_breaks.c
    LINK lib_kafka_topic oidc_fetch identity lib_team risk flow delivery_spec archive delivery_spec controller_context controller_core_balance controller_core_election controller_core controller_core_coordinator controller_core_lag controller_core_lease controller_core_moves
         controller_state controller_core_scaling controller_core_site controller_state_secret iam_rights usage dynamodb proto_wire proto_net proto_route proto_schema base)
