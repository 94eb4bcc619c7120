# What every daemon has: its configuration, log, pages and what operators may ask of it.
weir_library(process
    SOURCES process.c aside.c audit.c audit_copy.c daemon.c config.c pages.c log_sink.c memory.c resources.c samples.c
            start_over.c
    LINK http proto_net proto_schema)
target_compile_definitions(process PRIVATE WEIR_SOFTWARE="weir ${PROJECT_VERSION}")
