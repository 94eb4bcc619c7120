/* The findings about flows of data. Each session asks with its own key, so the controller decides what
 * the user sees. */
#include <stdio.h>

#include "apps/console/api/shared.h"
#include "apps/status/flows.h"
#include "apps/status/unseen.h"
#include "client/admin/admin.h"
#include "proto/schema/team.pb-c.h"

enum { CHECK_EVERY_MS = 3000, CHECK_MS = 600, VALID_MS = 20000 };

static void list_own_teams(struct call *call, struct arena *arena, struct flow_findings *fresh)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &request.base, &weir__teams__descriptor, arena, NULL};
    struct weir_error error;
    if (admin_read(call->client, &read, CHECK_MS, &error) != WEIR_OK) {
        memcpy(fresh->teams, call->session->rights.flows.teams, sizeof(fresh->teams));
        return;
    }
    const Weir__Teams *own = read.reply;
    fresh->teams[0] = ' ';
    for (size_t i = 0; i < own->n_teams; i++) {
        size_t used = strlen(fresh->teams);
        (void)snprintf(fresh->teams + used, sizeof(fresh->teams) - used, "%s ",
                       own->teams[i]->team->name);
    }
}

/* With the lock. `fresh` is zeroed. False: what the session has still holds. */
static bool refresh(struct call *call, struct flow_findings *fresh)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct flow_findings *known = &call->session->rights.flows;
    const struct probe probe = {.client = call->client, .timeout_ms = CHECK_MS};
    Weir__Flows *flows = NULL;
    enum weir_status status = flows_check(&probe, false, &fresh->judge, &arena, &flows);
    if (status == WEIR_OK || status == WEIR_UNSUPPORTED) {
        fresh->valid_until_ms = clock_steady_ms() + VALID_MS;
        fresh->is_partial = unseen_has_any(flows);
    } else if (clock_steady_ms() < known->valid_until_ms) {
        return false;
    } else {
        judge_flows_unknown(&fresh->judge, weir_status_text(status));
    }
    if (!call->session->sees_all_teams) {
        list_own_teams(call, &arena, fresh);
    }
    for (size_t i = 0; i < fresh->judge.count; i++) {
        size_t at = judge_find(&known->judge, &fresh->judge.finding[i]);
        fresh->since_ms[i] = at < known->judge.count ? known->since_ms[at] : clock_unix_ms();
    }
    return true;
}

struct flow_findings *flow_findings_get(struct call *call)
{
    struct user_session *session = call->session;
    struct flow_findings *copy = calloc(1, sizeof(*copy));
    if (copy == NULL || !call->collector->has_controller || !session->sees_cluster) {
        return copy;
    }
    LOCKED(&session->rights.lock);
    if (clock_steady_ms() >= session->rights.flows_ms + CHECK_EVERY_MS) {
        session->rights.flows_ms = clock_steady_ms();
        if (refresh(call, copy)) {
            session->rights.flows = *copy;
        }
    }
    *copy = session->rights.flows;
    return copy;
}
