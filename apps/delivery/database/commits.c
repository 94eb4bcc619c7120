#include "apps/delivery/database/commits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/database/mark.h"
#include "base/clock.h"

void commits_note_mark(struct sql *sql, const struct target *target, const struct parcel *parcel,
                       const char id[MARK_BYTES])
{
    sql->written = (struct sql_mark){.offset = parcel->to_offset,
                                     .sub_sequence = parcel->to_sub_sequence,
                                     .is_leased = parcel->is_leased,
                                     .lease = parcel->lease};
    if (target->type == TARGET_POSTGRES && parcel->is_leased != NULL) {
        memcpy(sql->written.id, id, strlen(id) + 1);
    }
}

void commits_note_end(struct sql *sql, bool is_confirmed)
{
    if (is_confirmed) {
        sql->committed = sql->written;
        sql->committed.committed_ms = clock_unix_ms();
    } else if (strcmp(sql->committed.id, sql->written.id) != 0) {
        sql->committed.id[0] = '\0'; /* the transaction may have deleted that mark */
    }
}

/* A later owner may have replaced the mark by its own, and have died before its checkpoint. */
static enum status find_successor(struct sql *sql, const struct target *target, bool *out_is_lost,
                                  struct error *error)
{
    const struct sql_mark *mark = &sql->committed;
    char pattern[MARK_BYTES], text[4 * MARK_BYTES];
    mark_write_pattern(mark->id, pattern);
    PGresult *result = NULL;
    (void)snprintf(
        text, sizeof(text),
        "SELECT 1 FROM weir_delivery WHERE id LIKE '%s' AND (next_offset, next_part) >= (%llu, %u)",
        pattern, (unsigned long long)mark->offset, mark->sub_sequence);
    enum status status = sql_query(sql, target, text, &result, error);
    *out_is_lost = status == STATUS_OK && PQntuples(result) == 0 && mark->is_leased(mark->lease);
    PQclear(result);
    return status;
}

enum status commits_check(struct sql *sql, const struct target *target, struct error *error)
{
    struct sql_mark *mark = &sql->committed;
    if (mark->id[0] == '\0' || target->type != TARGET_POSTGRES) {
        return STATUS_OK;
    }
    char text[2 * MARK_BYTES];
    PGresult *result = NULL;
    /* A standby, which may only be late, rejects any lock. Child shards share their parent's mark. */
    (void)snprintf(
        text, sizeof(text),
        "SELECT (next_offset, next_part) < (%llu, %u) FROM weir_delivery WHERE id = '%s' FOR KEY SHARE",
        (unsigned long long)mark->offset, mark->sub_sequence, mark->id);
    enum status status = sql_query(sql, target, text, &result, error);
    bool is_lost = false;
    if (status == STATUS_OK && PQntuples(result) > 0) {
        is_lost = PQgetvalue(result, 0, 0)[0] == 't';
    } else if (status == STATUS_OK) {
        status = find_successor(sql, target, &is_lost, error);
    }
    if (is_lost) {
        sql->has_lost_rows = true;
        mark->id[0] = '\0';
    }
    PQclear(result);
    return status;
}

bool sql_take_loss(struct sql *sql)
{
    bool has_lost_rows = sql->has_lost_rows;
    sql->has_lost_rows = false;
    return has_lost_rows;
}

/* ---- the memo: "TIME RUN OFFSET SUB_SEQUENCE ID", which sorts by time ---- */

bool sql_write_memo(const struct sql *sql, uint32_t run, struct lease_memo *out)
{
    const struct sql_mark *mark = &sql->committed;
    (void)snprintf(out->text, sizeof(out->text), "%015llu %u %llu %u %s",
                   (unsigned long long)mark->committed_ms, run, (unsigned long long)mark->offset,
                   mark->sub_sequence, mark->id);
    return mark->id[0] != '\0';
}

bool sql_read_memo(struct sql *sql, uint32_t run, struct lease_memo memo,
                   bool (*is_leased)(const void *lease), const void *lease)
{
    struct sql_mark mark = {.is_leased = is_leased, .lease = lease};
    char *at = memo.text;
    mark.committed_ms = strtoull(at, &at, 10);
    bool is_same_run = strtoull(at, &at, 10) == run;
    mark.offset = strtoull(at, &at, 10);
    mark.sub_sequence = (uint32_t)strtoull(at, &at, 10);
    at += strspn(at, " ");
    size_t size = strspn(at, "0123456789/"); /* it becomes part of statements */
    if (!is_same_run || at[size] != '\0' || size >= MARK_BYTES || strchr(at, '/') == NULL) {
        return false;
    }
    memcpy(mark.id, at, size);
    sql->committed = mark;
    return true;
}
