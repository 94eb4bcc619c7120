# What weir-delivery, weir-analyst and weir-archivist have in common.
weir_library(worker SOURCES process.c clock.c counts.c heartbeat.c origin.c probes.c rejections.c requests.c watch.c
    LINK flow weir_client process aws PkgConfig::UV)
target_compile_definitions(worker PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
weir_library(worker_turnstile SOURCES turnstile.c LINK base)
