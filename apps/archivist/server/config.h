/* What weir-archivist is told when it starts: docs/reference/configuration.md. */
#pragma once

#include "lib/process/config.h"

struct archivist_config {
    char *name, *controllers, *ca_file, *cert_file, *key_file, *allow;
    uint64_t memory;
    char *metrics_listen, *log_level, *log_format;
};

/* Loads it, and reads it again. */
extern struct process_config archivist_program;
