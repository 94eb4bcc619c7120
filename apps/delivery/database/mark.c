#include "apps/delivery/database/mark.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/database/commits.h"

/* A mark's number is that of the group of rows, which depends on a function's results. So a function's
 * window also has a mark with a fixed number (docs/decisions/0142-errors-before-commits.md). */
enum {
    UNPARTITIONED_GROUPS = 4, /* the source, the function's input, errors and rows */
    FUNCTION_MARK = 9,
};

/* CREATE TABLE IF NOT EXISTS needs the right to make tables also when this one is there. */
enum status mark_create_table(struct sql *sql, const struct target *target, struct error *error)
{
    enum status status = sql->has_marks
                             ? STATUS_OK
                             : sql_run(sql, target, "SELECT 1 FROM weir_delivery LIMIT 0", error);
    if (status == STATUS_NOT_FOUND) {
        status = sql_run(sql, target,
                         "CREATE TABLE IF NOT EXISTS weir_delivery (id varchar(160) PRIMARY KEY, "
                         "next_offset bigint NOT NULL, next_part bigint NOT NULL)",
                         error);
    }
    if (status != STATUS_OK && strcmp(sql->code, "23505") == 0) {
        return error_set(error, STATUS_UNAVAILABLE,
                         "another worker is creating the table weir_delivery");
    }
    sql->has_marks = status == STATUS_OK;
    return status;
}

static size_t main_number(const struct parcel *parcel)
{
    return has_function_mark(parcel->spec) ? FUNCTION_MARK : parcel->number;
}

static const char *next_field(const char *id)
{
    id += strcspn(id, "/");
    return id + (*id != '\0');
}

/* Only tags have ten digits. */
void mark_write_pattern(const char *id, char out[MARK_BYTES])
{
    const char *tag = next_field(id), *shard = next_field(tag), *number = next_field(shard);
    (void)snprintf(out, MARK_BYTES, "%.*s__________/%.*s_%s", (int)(tag - id), id,
                   (int)(number - shard), shard, number + (*number != '\0'));
}

static void write_mark_id(const struct parcel *parcel, size_t number, char id[MARK_BYTES])
{
    const struct name_origin *origin = &parcel->origin;
    int length = snprintf(id, MARK_BYTES, "%llu/%u/%llu/%zu", (unsigned long long)origin->delivery,
                          origin->run, (unsigned long long)origin->shard, number);
    if (origin->part > 0) {
        (void)snprintf(id + length, MARK_BYTES - (size_t)length, "/%u", origin->part);
    }
}

/* A lease prepares its first window when all earlier ones are checkpointed, so their marks can go.
 * The marks of runs stay, for workers of 1.0. */
static enum status delete_old_marks(struct sql *sql, const struct target *target, const char *id,
                                    struct error *error)
{
    PGresult *result = NULL;
    enum status status =
        sql_query(sql, target, "SELECT 1 WHERE has_table_privilege('weir_delivery', 'DELETE')",
                  &result, error);
    bool may_delete = status == STATUS_OK && PQntuples(result) > 0;
    PQclear(result);
    if (!may_delete) {
        return status;
    }
    char pattern[MARK_BYTES], text[4 * MARK_BYTES];
    mark_write_pattern(id, pattern);
    (void)snprintf(
        text, sizeof(text),
        "DELETE FROM weir_delivery WHERE replace(id, '/rejected', '') LIKE '%s' AND id NOT LIKE '%.*s%%'",
        pattern, (int)(next_field(next_field(id)) - id), id);
    return sql_run(sql, target, text, error);
}

/* The mark was missing. Unless the lease still holds after these statements, a successor may have
 * delivered the window and deleted its mark, and the deleted marks may be the successor's. */
static enum status replace_old_marks(struct sql *sql, const struct target *target,
                                     const struct parcel *parcel, const char *id,
                                     struct error *error)
{
    enum status status = parcel->is_repeated ? STATUS_OK : delete_old_marks(sql, target, id, error);
    return status == STATUS_OK ? parcel_check_lease(parcel, error) : status;
}

/* Whether the window is still to be written; then the mark says that it is, once it is committed. */
static enum status advance_mark(struct sql *sql, const struct target *target,
                                const struct parcel *parcel, const char id[MARK_BYTES],
                                bool *out_is_due, struct error *error)
{
    const struct name_origin *origin = &parcel->origin;
    char text[4 * MARK_BYTES];
    (void)snprintf(text, sizeof(text),
                   "INSERT INTO weir_delivery SELECT '%s', -1, 0 WHERE NOT EXISTS "
                   "(SELECT 1 FROM weir_delivery WHERE id = '%s')",
                   id, id);
    PGresult *inserted = NULL, *result = NULL;
    enum status status = sql_query(sql, target, text, &inserted, error);
    bool is_new = status == STATUS_OK && strtoull(PQcmdTuples(inserted), NULL, 10) > 0;
    PQclear(inserted);
    if (is_new && target->type == TARGET_POSTGRES && parcel->is_leased != NULL) {
        status = replace_old_marks(sql, target, parcel, id, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    unsigned long long from = origin->offset;
    (void)snprintf(text, sizeof(text),
                   "UPDATE weir_delivery SET next_offset = %llu, next_part = %u WHERE id = '%s' "
                   "AND (next_offset < %llu OR (next_offset = %llu AND next_part <= %u))",
                   (unsigned long long)parcel->to_offset, parcel->to_sub_sequence, id, from, from,
                   origin->sub_sequence);
    status = sql_query(sql, target, text, &result, error);
    *out_is_due = status == STATUS_OK && strtoull(PQcmdTuples(result), NULL, 10) > 0;
    PQclear(result);
    return status;
}

/* A second row describes the mark's last window with rejections, since a user may not be allowed to add
 * a column. It has the window's start, and the count in the upper half of next_part. */
enum status sql_store_rejected(struct sql *sql, const struct target *target,
                               const struct parcel *parcel, uint64_t count, struct error *error)
{
    char id[MARK_BYTES], text[4 * MARK_BYTES];
    write_mark_id(parcel, main_number(parcel), id);
    (void)snprintf(text, sizeof(text),
                   "INSERT INTO weir_delivery SELECT '%s/rejected', -1, 0 WHERE NOT EXISTS "
                   "(SELECT 1 FROM weir_delivery WHERE id = '%s/rejected')",
                   id, id);
    enum status status = sql_run(sql, target, text, error);
    (void)snprintf(text, sizeof(text),
                   "UPDATE weir_delivery SET next_offset = %llu, next_part = %llu "
                   "WHERE id = '%s/rejected'",
                   (unsigned long long)parcel->origin.offset,
                   (unsigned long long)(count << 32 | parcel->origin.sub_sequence), id);
    status = status == STATUS_OK ? sql_run(sql, target, text, error) : status;
    if (status != STATUS_OK) {
        sql_disconnect(sql);
    }
    return status;
}

static enum status read_rejected(struct sql *sql, const struct target *target,
                                 const struct parcel *parcel, uint64_t *out_count,
                                 struct error *error)
{
    char id[MARK_BYTES], text[2 * MARK_BYTES];
    PGresult *result = NULL;
    write_mark_id(parcel, main_number(parcel), id);
    (void)snprintf(
        text, sizeof(text),
        "SELECT next_part FROM weir_delivery WHERE id = '%s/rejected' AND next_offset = %llu", id,
        (unsigned long long)parcel->origin.offset);
    enum status status = sql_query(sql, target, text, &result, error);
    uint64_t part = status == STATUS_OK && PQntuples(result) > 0
                        ? strtoull(PQgetvalue(result, 0, 0), NULL, 10)
                        : 0;
    *out_count = (uint32_t)part == parcel->origin.sub_sequence ? part >> 32 : 0;
    PQclear(result);
    return status;
}

/* These are the only marks that release 1.0 knows. A repetition writes all that it may have used, and
 * so also waits for its running commit, and excludes a late one. */
static enum status advance_group_marks(struct sql *sql, const struct target *target,
                                       const struct parcel *parcel, bool *out_is_due,
                                       struct error *error)
{
    enum status status = STATUS_OK;
    *out_is_due = true;
    for (size_t number = 0; number < UNPARTITIONED_GROUPS && status == STATUS_OK && *out_is_due;
         number++) {
        if (parcel->is_repeated || number == parcel->number) {
            char id[MARK_BYTES];
            write_mark_id(parcel, number, id);
            status = advance_mark(sql, target, parcel, id, out_is_due, error);
        }
    }
    return status;
}

enum status mark_set(struct sql *sql, const struct target *target, const struct parcel *parcel,
                     struct receipt *receipt, struct error *error)
{
    receipt->is_absent = receipt->may_lack_rows = false;
    if (parcel->is_repeated && parcel->spec->function[0] != '\0' &&
        !has_function_mark(parcel->spec)) {
        return error_set(
            error, STATUS_INVALID,
            "a table cannot recognize a repeated batch that has both a function and partition keys; "
            "update the delivery with --partition '' --prefix ''");
    }
    char id[MARK_BYTES];
    bool is_due = false;
    write_mark_id(parcel, main_number(parcel), id);
    commits_note_mark(sql, target, parcel, id);
    /* Redshift locks whole tables. Unless the lock comes before the transaction's snapshot and its
     * first write, two loads deadlock or violate serializable isolation. */
    enum status status = target->type == TARGET_REDSHIFT
                             ? sql_run(sql, target, "LOCK weir_delivery", error)
                             : STATUS_OK;
    status = status == STATUS_OK ? advance_mark(sql, target, parcel, id, &is_due, error) : status;
    if (status == STATUS_OK && !is_due) {
        return read_rejected(sql, target, parcel, &receipt->rejected_earlier, error);
    }
    if (status == STATUS_OK && has_function_mark(parcel->spec)) {
        status = advance_group_marks(sql, target, parcel, &is_due, error);
    }
    receipt->is_absent = status == STATUS_OK && is_due;
    receipt->may_lack_rows = status == STATUS_OK && !is_due;
    return status;
}
