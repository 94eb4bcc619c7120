# Health, lag and rates of a cluster, for weirctl and the console. Nothing here prints.
weir_library(status_text SOURCES prom.c size.c LINK base)
weir_library(status
    SOURCES archive.c aws_ports.c counts.c description.c finding.c flows.c group_name.c groups.c health.c judge.c judge_archive.c judge_flows.c judge_reports.c
            judge_identity.c judge_links.c judge_listeners.c judge_loops.c judge_resources.c judge_sql.c lag.c meter.c processes.c risks.c series.c site.c standby.c unseen.c upgrade.c
    LINK archive flow risk status_text delivery_spec weir_client PkgConfig::OPENSSL m)
