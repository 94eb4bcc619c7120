/* The duty that follows the teams in the settings, and TEAM_CONTROL, which changes them
 * (docs/internals/quotas.md). */
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "controller/active/queues/queues.h"
#include "controller/active/teams/quotas.h"

enum { EVERY_MS = 1000 };

struct team *teams_find(const struct controller *c, const char *name)
{
    size_t at = teams_of(c)->count == 0 ? 0 : team_index(watch_settings(c->watch), name);
    return at < teams_of(c)->count ? &teams_of(c)->all[at] : NULL;
}

static void release_team(struct team *team)
{
    team_rate_release(&team->rate);
    free(team->exchanges.ids);
}

/* Keeps what is known of the teams that stay. */
static void follow_settings(struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    struct teams *teams = teams_of(c);
    struct team next[TEAMS_MAX];
    size_t count = settings == NULL ? 0 : min_u64(settings->n_teams, TEAMS_MAX);
    for (size_t i = 0; i < count; i++) {
        next[i] = (struct team){.complete_ms = controller_now(c), .sums.is_incomplete = true};
        (void)snprintf(next[i].name, sizeof(next[i].name), "%s", settings->teams[i]->name);
    }
    for (size_t i = 0; i < teams->count; i++) {
        size_t at = count == 0 ? 0 : team_index(settings, teams->all[i].name);
        if (at < count) {
            next[at] = teams->all[i];
        } else {
            release_team(&teams->all[i]);
        }
    }
    memcpy(teams->all, next, count * sizeof(*next));
    teams->count = count;
}

/* ---- TEAM_CONTROL ---- */

static void on_team_changed(struct controller *c, const struct db_result *result)
{
    if (result->status == STATUS_OK) {
        teams_of(c)->topics_version = 0;
        duty_at(c, DUTY_TEAMS, controller_now(c));
    }
}

static void answer_control(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    session_reply(call, (struct session_payload){.packed = body});
}

void handle_team_control(struct controller *c, struct session_call *call, Weir__TeamControl *in)
{
    Weir__Command command = COMMAND(TEAM, team, in);
    if (in->team != NULL) {
        in->team->counts_all = true;
    }
    command.request = in->request;
    command_for_call_observed(c, call, &command, 1, answer_control, on_team_changed);
}

/* ---- life ---- */

/* Without teams it rests, once no topic is left in a team's stream. */
static uint64_t tick(struct controller *c)
{
    teams_sum_up(c);
    teams_free_delivered(c);
    teams_pay_for_fan_out(c);
    return teams_move_topics(c) && teams_of(c)->count == 0 ? 0 : controller_now(c) + EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    teams_of(c)->began_ms = teams_of(c)->paid_ms = controller_now(c);
    follow_settings(c);
    return teams_of(c)->count == 0 ? 0 : controller_now(c) + EVERY_MS;
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->renewed) {
        topic_archives_release(&teams_of(c)->archives);
    }
    if (changes->settings || changes->renewed) {
        follow_settings(c);
    }
    if (teams_of(c)->count > 0) {
        duty_by(c, DUTY_TEAMS, controller_now(c) + EVERY_MS);
    }
}

static void end(struct controller *c)
{
    struct teams *teams = teams_of(c);
    for (size_t i = 0; i < teams->count; i++) {
        release_team(&teams->all[i]);
    }
    topic_archives_release(&teams->archives);
    teams->count = teams->topics_version = teams->topics_again_ms = 0;
}

const struct duty teams_duty = {.state_bytes = sizeof(struct teams),
                                .release = end,
                                .begin = begin,
                                .tick = tick,
                                .applied = applied,
                                .end = end,
                                .metrics = teams_metrics};
