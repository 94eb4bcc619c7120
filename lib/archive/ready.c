#include "lib/archive/ready.h"

#include "proto/schema/site_rules.h"

static void readiness_add(struct readiness *r, bool has, enum standby_trouble trouble,
                          const char *why)
{
    r->why = has && r->troubles == 0 ? why : r->why;
    r->troubles |= has ? (unsigned)trouble : 0;
}

struct readiness standby_judge(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                               bool reads_store)
{
    bool is_primary = status->settings != NULL &&
                      !site_is_secondary(&(Weir__ClusterSettings){.site = status->site}) &&
                      !site_is_unconfirmed(status->site, status->settings);
    struct readiness r = {.why = ""};
    if (report->role != SITE_ROLE(PRIMARY) && is_primary && !reads_store) {
        readiness_add(
            &r, true, STANDBY_UNREAD,
            "no weir-archivist of this site reaches the store: see weirctl archive status");
    } else if (report->role != SITE_ROLE(PRIMARY) && status->time_ms > report->silent_ms) {
        readiness_add(&r, true, STANDBY_SILENT, "it has not reported lately: see weirctl health");
    } else {
        bool follows = report->role == SITE_ROLE(STANDBY);
        readiness_add(&r, !follows, STANDBY_OTHER_ROLE,
                      "it runs a drill, or is taking over: see weirctl site status");
        readiness_add(&r, report->obstacle[0] != '\0', STANDBY_OBSTACLE, report->obstacle);
        readiness_add(&r, report->is_too_old, STANDBY_TOO_OLD,
                      "it runs an older release: upgrade it first");
        readiness_add(&r, follows && is_primary && report->line != status->settings->line,
                      STANDBY_OTHER_LINE, "it does not follow this site's line yet");
        r.can_take_over = (r.troubles & STANDBY_OBSTACLE) == 0;
    }
    return r;
}

struct readiness standby_readiness(const Weir__ArchiveStatus *status,
                                   const Weir__SiteReport *report)
{
    bool reads_store = false;
    for (size_t i = 0; i < status->n_workers; i++) {
        reads_store |= status->workers[i]->error[0] == '\0';
    }
    return standby_judge(status, report, reads_store);
}
