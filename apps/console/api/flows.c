/* A session's findings. It runs the checks of weirctl health with its own key, so the cluster decides
 * what the user sees, as it does for that command. */
#include "apps/console/api/shared.h"
#include "apps/status/unseen.h"

enum { CHECK_EVERY_MS = 3000, CHECK_MS = 600, VALID_MS = 20000 };

/* `judge` is empty. After a failure, what the session has holds for a while. */
static void check_own_flows(struct call *call, struct judge *judge, struct own_findings *own)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct probe probe = {.client = call->client, .timeout_ms = CHECK_MS};
    Weir__Flows *flows = NULL;
    enum weir_status status = call->collector->has_controller
                                  ? flows_check(&probe, false, judge, &arena, &flows)
                                  : WEIR_UNSUPPORTED;
    if (status == WEIR_OK) {
        own->valid_until_ms = clock_steady_ms() + VALID_MS;
        own->is_partial = unseen_has_any(flows);
    } else if (status != WEIR_UNSUPPORTED) {
        if (clock_steady_ms() < own->valid_until_ms) {
            return;
        }
        judge_flows_unknown(judge, weir_status_text(status));
    }
    findings_take(&own->flows, judge, clock_unix_ms());
}

/* The collector sees all that a user does. So the check, which asks every process, is needed only if the
 * collector has findings and something is hidden from the user. */
static bool needs_own_check(struct call *call, struct own_findings *own)
{
    AUTO(view_close) struct view view = {0};
    own->sees_all = view_open(&view, call) && view.sees_all_streams &&
                    call->session->sees_all_teams && !own->is_partial;
    return !own->sees_all && (view.collector == NULL || view.collector->findings.judge.count > 0);
}

static void check_own_cluster(struct call *call, struct health *health, struct own_findings *own)
{
    struct health_options options = call->collector->options;
    struct weir_error error = {0};
    options.client = call->client;
    options.cert_file = NULL;
    health->judge = (struct judge){0};
    if (needs_own_check(call, own) && health_check(&options, health, &error) != WEIR_OK) {
        judge_flows_unknown(&health->judge, error.text);
    }
    findings_take(&own->cluster, &health->judge, clock_unix_ms());
    processes_release(&health->processes);
}

struct own_findings *own_findings_get(struct call *call)
{
    struct user_session *session = call->session;
    AUTO(free_pointer) struct health *health = calloc(1, sizeof(*health));
    struct own_findings *copy = health == NULL ? NULL : calloc(1, sizeof(*copy));
    if (copy == NULL || !session->sees_cluster) {
        return copy;
    }
    LOCKED(&session->health.lock);
    if (clock_steady_ms() >= session->health.due_ms) {
        check_own_flows(call, &health->judge, &session->health.own);
        check_own_cluster(call, health, &session->health.own);
        session->health.due_ms = clock_steady_ms() + CHECK_EVERY_MS;
    }
    *copy = session->health.own;
    return copy;
}
