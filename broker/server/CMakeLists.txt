weir_library(broker_server
    SOURCES server.c open.c hooks.c config.c front.c judge.c judge_identity.c kafka_ports.c key_uses.c traffic.c doubts.c dev_port.c entrances.c health.c pages.c metrics.c counts.c mend.c leave.c usage.c loads.c held.c quarantine.c
            ledgers.c queue_calls.c queue_transfers.c routing.c control.c uplink.c loop.c quotas.c group.c sessions.c gather.c faults.c erasures.c
    LINK access lib_team process broker_cluster_controllers broker_queue_router broker_queue_leader broker_queue_relay broker_cluster_repair broker_cluster_peers broker_kafka_parts broker_gateway_services iam_rights PkgConfig::UV PkgConfig::OPENSSL)
target_compile_definitions(broker_server PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
weir_program(weir-broker SOURCES main.c LINK broker_server)
