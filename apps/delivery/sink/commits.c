#include "apps/delivery/sink/commits.h"

#include <stdio.h>
#include <string.h>

void commits_note_mark(struct sql *sql, const struct target *target, const struct parcel *parcel,
                       const char id[MARK_BYTES])
{
    sql->written = (struct sql_mark){.offset = parcel->to_offset,
                                     .sub_sequence = parcel->to_sub_sequence,
                                     .is_leased = parcel->is_leased,
                                     .lease = parcel->lease};
    if (target->type == TARGET_POSTGRES && parcel->is_leased != NULL) {
        memcpy(sql->written.id, id, strlen(id) + 1);
        memcpy(sql->written.identity, sql->identity, sizeof(sql->identity));
    }
}

void commits_note_end(struct sql *sql, bool is_confirmed)
{
    if (is_confirmed) {
        sql->committed = sql->written;
    } else if (strcmp(sql->committed.id, sql->written.id) != 0) {
        sql->committed.id[0] = '\0'; /* the transaction may have deleted that mark */
    }
}

enum status commits_check(struct sql *sql, const struct target *target, struct error *error)
{
    struct sql_mark *mark = &sql->committed;
    if (mark->id[0] == '\0' || target->type != TARGET_POSTGRES) {
        return STATUS_OK;
    }
    char text[2 * MARK_BYTES];
    PGresult *result = NULL;
    /* A standby, which may only be late, rejects FOR UPDATE. */
    (void)snprintf(
        text, sizeof(text),
        "SELECT (next_offset, next_part) < (%llu, %u) FROM weir_delivery WHERE id = '%s' FOR UPDATE",
        (unsigned long long)mark->offset, mark->sub_sequence, mark->id);
    enum status status = sql_query(sql, target, text, &result, error);
    if (status == STATUS_OK) {
        /* Another database never had the mark, and the shard's next owner deletes it. */
        bool is_expected = memcmp(mark->identity, sql->identity, sizeof(sql->identity)) == 0 &&
                           mark->is_leased(mark->lease);
        if (PQntuples(result) > 0 ? PQgetvalue(result, 0, 0)[0] == 't' : is_expected) {
            sql->has_lost_rows = true;
            mark->id[0] = '\0';
        }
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
