/* ARCHIVE_CHANGE: a worker changes the row of a shard's archive. */
#include <stdio.h>

#include "controller/active/archive/internal.h"
#include "controller/active/cluster/cluster.h"
#include "lib/archive/wire.h"

static void answer_row(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__archive_row__descriptor);
}

static void on_resume_done(struct controller *c, const struct db_result *result)
{
    if (result->status == STATUS_OK || result->status == STATUS_PLACEMENT ||
        result->status == STATUS_LIMIT) {
        (void)snprintf(archive_of(c)->restore_error, sizeof(archive_of(c)->restore_error), "%s",
                       result->text);
    }
}

void handle_archive_change(struct controller *c, struct session_call *call, Weir__ArchiveChange *in)
{
    struct archive_change change;
    struct archive_row row;
    if (!archive_change_read(in, &change)) {
        reply_malformed(call);
        return;
    }
    if (!db_archive_get(c->db, change.shard, &row)) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "the shard has no archive");
        return;
    }
    if (archive_change_needs_clock(&row, &change) &&
        !expiry_clock_is_confirmed(c, controller_clock_ms(c))) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "nothing expires until half of the brokers confirm the cluster time");
        return;
    }
    if (change.kind == ARCHIVE_MARK) { /* by the clock that workers compare it with */
        in->time_ms = controller_clock_ms(c);
    }
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.change = in;
    bool resumes = change.kind == ARCHIVE_RESUME;
    command_for_call_observed(c, call, &COMMAND(ARCHIVE, archive, &archive), resumes ? 10 : 1,
                              answer_row, resumes ? on_resume_done : NULL);
}
