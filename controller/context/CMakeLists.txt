weir_library(controller_context
    SOURCES context.c commands.c clock.c watchers.c rights.c definitions.c fence.c flows.c gate.c pipeline.c
    LINK access flow delivery_spec iam_rights controller_state controller_state_command controller_state_db controller_core controller_raft controller_core_scaling controller_state_watch
         proto_net proto_route proto_schema base)
