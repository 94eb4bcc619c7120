/* TEAMS and metrics: how much of its quotas each team uses. */
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/teams/quotas.h"
#include "controller/context/rights.h"

static Weir__Teams__Use use_of(const struct controller *c, size_t index)
{
    const struct team *team = &teams_of(c)->all[index];
    Weir__Teams__Use use = WEIR__TEAMS__USE__INIT;
    use.team = watch_settings(c->watch)->teams[index];
    use.stream_bytes = team->sums.stream_bytes;
    use.queue_bytes = team->sums.queue_bytes;
    use.topic_bytes = team->sums.topic_bytes;
    use.is_incomplete = team->sums.is_incomplete;
    use.derived_bytes = team->sums.derived_bytes;
    use.derived_shards = team->sums.derived_shards;
    use.shards = team_open_shards(team, use.team->counts_all);
    use.write_bytes = team_rate_total(&team->rate, controller_now(c));
    use.rejected_writes = team->rejected_writes;
    use.is_throttled = use.team->write_bytes != 0 && controller_now(c) < team->throttled_until_ms;
    return use;
}

void handle_teams(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    Weir__Teams__Use uses[TEAMS_MAX], *pointers[TEAMS_MAX];
    Weir__Teams reply = WEIR__TEAMS__INIT;
    reply.teams = pointers;
    teams_sum_up(c);
    for (size_t i = 0; i < teams_of(c)->count; i++) {
        uses[i] = use_of(c, i);
        if (rights_see_team(c, call, uses[i].team->name)) {
            pointers[reply.n_teams++] = &uses[i];
        }
    }
    reply_message(call, &reply.base);
}

/* ---- metrics ---- */

static void write_ratio(struct metrics *m, const char *team, const char *name, uint64_t used,
                        uint64_t quota)
{
    if (quota != 0) {
        metrics_put(m, (double)used / (double)quota, "team", team, "quota", name, NULL);
    }
}

static void write_uncounted(struct metrics *m, const struct team *team, const Weir__Team *row)
{
    if (team->sums.derived_bytes > 0) {
        write_ratio(m, row->name, "stored-bytes", team_stored_bytes(team, true), row->stored_bytes);
    }
    if (team->sums.derived_shards > 0) {
        write_ratio(m, row->name, "shards", team_open_shards(team, true), row->shards);
    }
    if (team_fan_out_is_ahead(team, row)) {
        write_ratio(m, row->name, "write-bytes", row->write_bytes, row->write_bytes);
    }
}

void teams_metrics(const struct controller *c, struct metrics *m)
{
    size_t count = c->active ? teams_of(c)->count : 0;
    metrics_family(m, "weir_team_quota_used_ratio", METRIC_GAUGE,
                   "How much of a quota a team uses; 1 is all of it.");
    for (size_t i = 0; i < count; i++) {
        const Weir__Teams__Use use = use_of(c, i);
        const Weir__Team *row = use.team;
        write_ratio(m, row->name, "stored-bytes",
                    team_stored_bytes(&teams_of(c)->all[i], row->counts_all), row->stored_bytes);
        write_ratio(m, row->name, "shards", use.shards, row->shards);
        write_ratio(m, row->name, "write-bytes",
                    use.is_throttled ? row->write_bytes
                                     : min_u64(use.write_bytes, row->write_bytes * 99 / 100),
                    row->write_bytes);
    }
    metrics_family(
        m, "weir_team_quota_uncounted_ratio", METRIC_GAUGE,
        "How much of a quota a team of release 1.2 would use if all that it causes counted.");
    for (size_t i = 0; i < count; i++) {
        const Weir__Team *row = watch_settings(c->watch)->teams[i];
        if (!row->counts_all) {
            write_uncounted(m, &teams_of(c)->all[i], row);
        }
    }
    metrics_family(m, "weir_team_rejected_writes_total", METRIC_COUNTER,
                   "Batches, sends and publishes that a team's quotas have rejected.");
    for (size_t i = 0; i < count; i++) {
        metrics_put(m, (double)teams_of(c)->all[i].rejected_writes, "team",
                    teams_of(c)->all[i].name, NULL);
    }
}
