weir_library(client_consumer_core SOURCES core.c core_jobs.c core_read.c core_suspects.c core_sync.c LINK weir_headers base)
