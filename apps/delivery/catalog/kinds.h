/* The two kinds of catalogs behind catalog.h, and the JSON that both write. Private to this folder. */
#pragma once

#include "apps/delivery/catalog/catalog.h"

NODISCARD enum status rest_load(const struct catalog *catalog, struct iceberg_metadata *out,
                                struct error *error);
NODISCARD enum status rest_create(const struct catalog *catalog,
                                  const struct iceberg_creation *creation, struct error *error);
NODISCARD enum status rest_commit(const struct catalog *catalog,
                                  const struct iceberg_metadata *base,
                                  const struct table_change *change, struct iceberg_metadata *out,
                                  struct error *error);

NODISCARD enum status directory_load(const struct catalog *catalog, struct iceberg_metadata *out,
                                     struct error *error);
NODISCARD enum status directory_create(const struct catalog *catalog,
                                       const struct iceberg_creation *creation,
                                       struct error *error);
NODISCARD enum status directory_commit(const struct catalog *catalog,
                                       const struct iceberg_metadata *base,
                                       const struct table_change *change,
                                       struct iceberg_metadata *out, struct error *error);

/* These write members into an open object. */
void catalog_write_new_properties(const struct iceberg_creation *creation, struct json *json);
void catalog_write_snapshot(const struct iceberg_metadata *base, const struct table_change *change,
                            struct json *json);
void catalog_write_main_branch(const struct iceberg_metadata *base, int64_t snapshot_id,
                               struct json *json);
void catalog_write_unpartitioned_spec(const struct iceberg_metadata *base, struct json *json);
/* The members of `object`, which may be NULL, but those in `except`, which ends with NULL. */
void catalog_copy_members(const struct node *object, const char *const *except, struct json *json);
