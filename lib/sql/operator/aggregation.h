/* Groups of rows and their aggregates: what all operators that aggregate share. Where groups are
 * kept, and when they are emitted, is up to the operator. Private to lib/sql/operator. */
#pragma once

#include "lib/sql/operator/internal.h"

/* A view of a group. */
struct group {
    int64_t id;        /* no other group of the operator has it */
    int64_t mark;      /* the operator's own */
    union cell *cells; /* of the terms */
    uint8_t *nulls;
    struct state *states;
};

/* Keys of members that are yet to be looked up. In their order, many share the read of a page. */
struct deferred {
    struct hash_table keys;
    bool is_full;
};

struct aggregation {
    struct op *op;
    const struct terms *terms;
    const struct aggregate *aggregates;
    size_t count;
    bool takes_retractions;
    bool has_members;
    /* What does not fit a state of fixed size, by group and aggregate: see members.c. */
    struct map members;
    /* If set, values of COUNT(DISTINCT x) wait here once `members` has outgrown its hash table. */
    struct deferred *deferred;
    int64_t next_id;
    const struct batch *batch;                      /* of the present rows */
    const struct column **term_values, **arguments; /* of the present rows */
    struct group group; /* the present one, where groups are kept in maps; its text is borrowed */
    struct batch *out;  /* [time, key, terms…, aggregates…] */
    struct arena texts; /* of `out` */
};

/* `out` has room for one more column. False: the arena has failed. */
bool aggregation_init(struct aggregation *g, struct op *op, struct arena *arena,
                      const struct terms *terms, const struct aggregate *aggregates, size_t count);
void aggregation_release(struct aggregation *g);

/* Computes the terms and arguments. The caller settles the faults. */
void aggregation_run(struct aggregation *g, const struct rows *rows);
/* The terms of one of those rows, as a key. */
void aggregation_key(const struct aggregation *g, struct encoder *out, size_t row);
/* Before the groups of those rows are loaded from the map, whose key it overwrites. */
void aggregation_prefetch(const struct aggregation *g, struct map *map, const struct rows *rows);
/* For operator_kind.describe and .partition. */
void aggregation_describe(const struct aggregation *g, struct lineage *l);
bool aggregation_partition(const struct aggregation *g, const bool *in, bool *out);

/* ---- the present group ---- */

/* A new, empty group with the terms of that row. */
void group_begin(struct aggregation *g, size_t row);
void group_decode(struct aggregation *g, struct reader *in);
/* The group with the map's key; false: there is none, and it has begun. */
bool group_load(struct aggregation *g, struct map *map, size_t row);
void group_store(struct aggregation *g, struct map *map);
/* With its members, if there is one with this key. */
void group_delete(struct aggregation *g, struct map *map, struct bytes key);

/* ---- any group ---- */

void group_encode(const struct aggregation *g, const struct group *group, struct encoder *out);
/* The argument with which the row would make a sum overflow; NULL: none. Only a group that never
 * ends may leave such a row out: a window's result must not depend on the rows before it. */
const struct expression *group_overflow(struct aggregation *g, const struct group *group,
                                        size_t row);
/* False: there is one, and the row has been reported. */
bool group_admits(struct aggregation *g, const struct group *group, size_t row);
/* Text that a state keeps is copied to `texts`; NULL: it stays borrowed. */
void group_add(struct aggregation *g, const struct group *group, size_t row, struct arena *texts);
void group_retract(struct aggregation *g, const struct group *group, size_t row);
/* Of the i-th aggregate; false: NULL. Its text lies in aggregation.texts. */
bool group_result(struct aggregation *g, const struct group *group, size_t i, union cell *out,
                  enum fault *fault);
/* Fills a row of `out`, and returns what failed, if anything. */
struct flow_fault group_write(struct aggregation *g, const struct group *group, int64_t time,
                              size_t row);
/* Emits its row, or reports its fault. aggregation_flush() follows the last one. */
void group_emit(struct aggregation *g, const struct group *group, int64_t time);
void aggregation_flush(struct aggregation *g);
/* Deletes its members. */
void group_forget(struct aggregation *g, const struct group *group);

/* ---- for operator_kind.split ---- */

/* Whether the present group of `from` has a key of the task. */
bool group_is_kept(struct aggregation *g, const struct aggregation *from,
                   const struct split *split);
/* Copies the members of a group, which gets another id. */
void members_copy(struct aggregation *g, int64_t id, struct aggregation *from, int64_t from_id);

/* ---- members ---- */

/* Adds a value that is not NULL to the i-th aggregate, or with a `weight` of -1 retracts it. True:
 * the caller must do the same to its state. */
bool members_update(struct aggregation *g, const struct group *group, size_t i, union cell value,
                    int weight);
/* Whether the i-th aggregate, which is DISTINCT, has the value. */
bool members_have(struct aggregation *g, const struct group *group, size_t i, union cell value);
/* Copies those of the i-th aggregate to the k-th of the group `id` in `to`, which may be their own map. */
void members_carry(struct aggregation *g, const struct group *group, size_t i, struct map *to,
                   int64_t id, size_t k);
/* Counts a row that was left out, or with a `weight` of -1 its retraction. False: none was. */
bool members_leave_out(struct aggregation *g, const struct group *group, size_t row, int weight);
/* Some rows before that one is added to its group among `groups`. */
void members_prefetch(struct aggregation *g, const struct keyed *groups, size_t row, uint64_t hash);
/* Counts the deferred values that are new. Their groups are the entries of `groups`. */
void members_settle(struct aggregation *g, struct deferred *deferred, const struct keyed *groups);
/* Whether the result comes from members_result(), and not from the state alone. */
static inline bool members_decide(const struct aggregation *g, const struct aggregate *a)
{
    return (a->kind >= AGGREGATE_PERCENTILE_CONT && a->kind <= AGGREGATE_LISTAGG) ||
           (g->takes_retractions && (a->kind == AGGREGATE_MIN || a->kind == AGGREGATE_MAX));
}
/* As aggregate_result(). Text is borrowed until the next use of the members. */
bool members_result(struct aggregation *g, const struct group *group, size_t i, union cell *out,
                    enum fault *fault);
