/* The ID of a registry's schema, as readers, controllers and workers pass it on. */
#pragma once

#include <stdbool.h>
#include <string.h>

#include "base/hex.h"

/* The size of an ID tells its sort. Numbers are big-endian. */
enum {
    SCHEMA_ID_NUMBER = 4, /* Confluent's ID, which is Apicurio's content ID */
    SCHEMA_ID_GLOBAL = 8, /* Apicurio's */
    SCHEMA_ID_GLUE = UUID_BYTES,
    SCHEMA_ID_GUID = 1 + UUID_BYTES, /* Confluent's, behind its one */
    SCHEMA_ID_BYTES_MAX = SCHEMA_ID_GUID,
};

struct schema_id {
    uint8_t bytes[SCHEMA_ID_BYTES_MAX]; /* zeros behind `size` */
    uint8_t size;                       /* 0: it names no schema */
};

static inline bool schema_id_equal(const struct schema_id *a, const struct schema_id *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}
