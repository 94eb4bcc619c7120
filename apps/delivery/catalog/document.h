/* The metadata files of a table in a directory. Members that Weir does not know are kept. Pure. Private
 * to this folder. */
#pragma once

#include "apps/delivery/catalog/catalog.h"

void document_write_first(const struct iceberg_creation *creation, const char *uuid,
                          const char *location, int64_t now_ms, struct json *json);
/* `base_uri` is that of the file with `base`. */
void document_write_next(const struct iceberg_metadata *base, const char *base_uri,
                         const struct table_change *change, int64_t now_ms, struct json *json);
