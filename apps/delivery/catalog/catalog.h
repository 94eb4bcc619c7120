/* Loads, creates and changes one Iceberg table, in a REST catalog (rest.c) or in a directory
 * (directory.c). One thread at a time. Blocks. Every failure has a message; besides those that are
 * named there are the ones of objects_put() and iceberg_metadata_parse(). */
#pragma once

#include "apps/delivery/catalog/storage.h"
#include "apps/delivery/iceberg/create.h"

/* A table property. If it is "true", as in the tables that Weir creates, Weir expires snapshots. */
#define CATALOG_EXPIRE_PROPERTY "weir.expire-snapshots"
/* Ditto, in those that it creates from inferred columns: Weir adds and widens columns. */
#define CATALOG_EVOLVE_PROPERTY "weir.evolve-schema"

enum { CATALOG_VERSIONS_KEPT = 20 }; /* earlier metadata files of a table that Weir creates */

/* What a thread has learned from a REST catalog. A zeroed struct is empty. */
struct catalog_session {
    uint64_t target_id, target_changed_ms; /* for its owner, who releases it when they change */
    char *base_url;                        /* with /v1 and the catalog's prefix */
    char *authorization;                   /* from OAuth2 */
    uint64_t renew_ms;                     /* steady */
};
void catalog_session_release(struct catalog_session *session);

/* All is borrowed. */
struct catalog {
    const struct target *target;
    const char *table;    /* NAMESPACE.TABLE, which has passed spec_check_target() */
    const char *location; /* the delivery's own for a new table; NULL or "": the target's */
    struct storage storage;
    struct catalog_session *session;
    bool loads_all; /* catalog_load() gives all snapshots */
};

struct table_property {
    const char *name, *value; /* no value: it is removed */
};

/* Is applied whole or not at all. */
struct table_change {
    const struct iceberg_snapshot *snapshot; /* becomes the head of main; NULL: none */
    struct bytes summary;                    /* its JSON object */
    const struct table_property *properties;
    size_t property_count;
    const int64_t *expired; /* IDs of snapshots */
    size_t expired_count;
    bool adds_unpartitioned_spec;
    const struct iceberg_schema
        *schema; /* becomes the current one, if that of `base` still is; or NULL */
};

/* Replaces *table, which may then lack the snapshots that no branch or tag names. NOT_FOUND: there is
 * no such table. */
NODISCARD enum status catalog_load(const struct catalog *catalog, struct iceberg_metadata *table,
                                   struct error *error);

/* Also creates its namespace. OK, too, if somebody else has created the table. */
NODISCARD enum status catalog_create(const struct catalog *catalog,
                                     const struct iceberg_creation *creation, struct error *error);

/* The location that catalog_create() would ask for, in the arena; "" if the catalog chooses it. INVALID:
 * the catalog is known to need one, and there is none. */
NODISCARD enum status catalog_plan_location(const struct catalog *catalog, struct arena *arena,
                                            const char **out, struct error *error);

/* Applies the change if the table has the UUID and the head of `base`. *out, which is empty before,
 * gets the new metadata with all snapshots.
 *
 * STALE      another commit came first, which may be an earlier copy of this request
 * UNCERTAIN  it may have been applied, or may still be */
NODISCARD enum status catalog_commit(const struct catalog *catalog,
                                     const struct iceberg_metadata *base,
                                     const struct table_change *change,
                                     struct iceberg_metadata *out, struct error *error);
