/* Applications whose checkpoints are in a table: those of Amazon's client library, and those of NiFi
 * and Spring, which pass for KCL applications everywhere but in their `kind`. Private to this folder. */
#pragma once

#include "base/arena.h"
#include "controller/context/context.h"
#include "lib/dynamodb/attribute.h"
#include "proto/schema/lease.pb-c.h"

/* As a sub-sequence number: all user records of an aggregate are done. */
enum { KCL_WHOLE_RECORD = INT32_MAX };

/* Every Weir__LeaseInfo of kcl_describe() is one of these. */
struct kcl_lease {
    Weir__LeaseInfo info;         /* not `confirmed`: the library stores no owners */
    const struct db_table *table; /* NULL: the shard has only a lock */
    struct attribute item;
    bool is_deleted;   /* by the library; `item` is the one that a reset writes in its place */
    uint32_t sub_done; /* user records that are done of the last record that is */
};

/* False: there is no such application. Leases are ascending by shard. */
bool kcl_describe(const struct controller *c, const char *name, struct arena *arena,
                  Weir__AppReply *out);

/* The actions that change such an application, and DESCRIBE_UNDO. */
void kcl_control(struct controller *c, struct session_call *call, const Weir__AppControl *in);

/* A string attribute, copied into the arena; "" if there is none. */
char *kcl_text(struct arena *arena, const struct attribute *item, const char *name);
/* Visits the items in the order of their keys. */
void kcl_scan(const struct controller *c, const struct db_table *table,
              bool (*visit)(const struct db_row_of_item *row, void *context), void *context);

/* ---- kcl_adopt.c ---- */

/* The action ADOPT, of the application that `app` describes. */
void kcl_adopt(struct controller *c, struct session_call *call, const Weir__AppControl *in,
               const Weir__AppReply *app, struct arena *arena);

/* ---- kcl_deleted.c ---- */

/* The library deletes the lease of a shard that it has finished. This adds one at SHARD_END for each
 * such shard that the stream still has. `stream` is that of leases which do not tell theirs, or "".
 * INVALID: a lease is missing in a stream that is not known. NO_MEMORY. */
NODISCARD enum status kcl_add_deleted_leases(const struct controller *c, const char *stream,
                                             struct arena *arena, Weir__AppReply *app,
                                             struct error *error);

/* ---- kcl_others.c ---- */

/* What NiFi or Spring keeps of a shard that exists. */
struct other_lease {
    char *application, *stream, *owner;
    const char *kind;
    uint64_t shard;
    struct db_position checkpoint; /* LATEST: there is none */
    uint64_t written_ms, created_ms;
    bool has_owners;              /* the library would have stored one */
    const struct db_table *table; /* this and `item` as in struct kcl_lease */
    struct attribute item;
};

/* Of these tables, by application and shard. In the arena. */
struct other_lease *kcl_other_leases(const struct controller *c, struct db_table *const *tables,
                                     size_t table_count, struct arena *arena, size_t *out_count);
