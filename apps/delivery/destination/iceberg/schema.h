/* Keeps the schema of an existing Iceberg table in step with a definition and its records. */
#pragma once

#include "apps/delivery/catalog/catalog.h"
#include "apps/delivery/transfer/transfer.h"

/* Whether a table that it creates is to evolve. */
bool schema_is_inferred(const struct spec *spec);
bool schema_evolves(const struct spec *spec, const struct iceberg_metadata *table);

/* What a schema is to follow, besides the columns that an update has declared. */
struct schema_source {
    enum { SCHEMA_STATED, SCHEMA_VALUES } kind;
    struct bytes adopted;           /* with SCHEMA_VALUES: as for evolution_adopt() */
    struct column_notices *notices; /* gains those of a schema that is committed */
};

/* Commits a new schema if the group needs one, and loads *table again. That is a commit of its own: it
 * adds no rows, so it may be repeated, and readers see nulls until they come. Blocks. As catalog_commit(). */
NODISCARD enum status schema_update(const struct plan *plan, const struct catalog *catalog,
                                    const struct group *group, struct schema_source source,
                                    struct iceberg_metadata *table, struct error *error);

/* INVALID if an update has declared a type that the table's column cannot get. Also as iceberg_columns(). */
NODISCARD enum status schema_check(const struct plan *plan, const struct iceberg_metadata *table,
                                   struct error *error);

/* For the members of the receipt that have no column. */
enum remedy schema_remedy(const struct spec *spec, const struct iceberg_metadata *table);
