weir_library(controller_context
    SOURCES context.c commands.c clock.c watchers.c rights.c definitions.c
    LINK iam_rights controller_command controller_db controller_liveness controller_pipeline controller_raft controller_scaling controller_watch
         proto_net proto_route proto_schema base)
