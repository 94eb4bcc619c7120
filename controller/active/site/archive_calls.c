/* The calls of the archive in which the site has a part: ARCHIVE_SYNC, ARCHIVE_STATUS and an adoption. */
#include "base/cleanup.h"
#include "controller/active/archive/archive.h"
#include "controller/active/site/internal.h"

void handle_archive_sync(struct controller *c, struct session_call *call, Weir__ArchiveSync *in)
{
    if (!archive_sync_take(c, call, in)) {
        return;
    }
    site_switch_take_logs(c, in);
    if (standby_awaits_brokers(c)) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the site has started over, and waits for its brokers");
    } else if (archive_sync_is_early(c, in)) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the controller has just become active, and waits for all workers");
    } else {
        AUTO(arena_release) struct arena arena = {0};
        archive_sync_reply(c, call, in, site_take_look(c, in->look, &arena), &arena);
    }
}

static void add_site(struct controller *c, const struct session_call *call, struct arena *arena,
                     Weir__ArchiveStatus *out)
{
    if (out->settings != NULL && !arena->failed) {
        site_describe(c, call, arena, out);
    }
    standby_describe(c, arena, out);
}

void handle_archive_status(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    archive_status_reply(c, call, add_site);
}

void archive_override_others(struct controller *c)
{
    const struct archive_neighbors seen = archive_neighbors(c);
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = SITE_ACTION(OVERRIDE);
    if (seen.line != 0 && !seen.is_old) {
        site_propose(c, &command);
    }
}
