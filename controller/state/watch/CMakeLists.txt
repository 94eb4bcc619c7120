weir_library(controller_state_watch
    SOURCES watch.c rows.c index.c history.c keys.c update.c
    LINK controller_state_db controller_core_moves proto_schema base)
