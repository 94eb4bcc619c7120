weir_library(broker_storage_disks SOURCES fit.c given_up.c open.c report.c roster.c LINK base identity proto_schema broker_storage_log)
