/* TEAM_LOADS: each loop of a broker gets its share of a team's rate, and learns whether the team is
 * full. */
#include "controller/active/teams/quotas.h"
#include "controller/active/teams/teams.h"

enum {
    INCOMPLETE_MS = 15000,   /* for so long, sums that lack a report lift no verdict */
    FIRST_REPORTS_MS = 6000, /* nor does a new controller: it takes young shards for empty */
    THROTTLED_MS = 60000,    /* for so long, a rejected write shows in health */
};

void teams_note_fan_out(const struct controller *c, const char *name, uint64_t bytes)
{
    struct team *team = teams_find(c, name);
    if (team != NULL) {
        team->fan_out_bytes += bytes;
    }
}

/* As at the brokers, another quota forgives the debt. */
void teams_pay_for_fan_out(struct controller *c)
{
    struct teams *teams = teams_of(c);
    double seconds = (double)(controller_now(c) - teams->paid_ms) / 1000;
    teams->paid_ms = controller_now(c);
    for (size_t i = 0; i < teams->count; i++) {
        struct team *team = &teams->all[i];
        uint64_t quota = watch_settings(c->watch)->teams[i]->write_bytes;
        double paid = seconds * (double)quota;
        bool is_paid =
            quota == 0 || quota != team->fan_out_quota || paid >= (double)team->fan_out_bytes;
        team->fan_out_bytes = is_paid ? 0 : team->fan_out_bytes - (uint64_t)paid;
        team->fan_out_quota = quota;
    }
}

static Weir__TeamShares__Share__Storage judge_storage(const struct controller *c,
                                                      const struct team *team,
                                                      const Weir__Team *row)
{
    if (row->stored_bytes != 0 && team_stored_bytes(team, row->counts_all) >= row->stored_bytes) {
        return WEIR__TEAM_SHARES__SHARE__STORAGE__FULL;
    }
    uint64_t now_ms = controller_now(c);
    return now_ms < teams_of(c)->began_ms + FIRST_REPORTS_MS ||
                   (team->sums.is_incomplete && now_ms < team->complete_ms + INCOMPLETE_MS)
               ? WEIR__TEAM_SHARES__SHARE__STORAGE__UNKNOWN
               : WEIR__TEAM_SHARES__SHARE__STORAGE__HAS_ROOM;
}

static void add_verdicts(const struct controller *c, const struct team *team, const Weir__Team *row,
                         Weir__TeamShares__Share *out)
{
    out->storage = judge_storage(c, team, row);
    out->stored_quota = row->stored_bytes;
    out->holds_publishes = row->counts_all && team_fan_out_is_ahead(team, row);
    if (out->storage == WEIR__TEAM_SHARES__SHARE__STORAGE__FULL) {
        /* Otherwise its topics would wait for its queues, and its queues for its topics. */
        out->takes_copies =
            team_stored_bytes(team, row->counts_all) - team->sums.owed_bytes < row->stored_bytes;
        out->exchanges = team->exchanges.ids;
        out->n_exchanges = row->counts_all ? team->exchanges.count : 0;
    }
}

void handle_team_loads(struct controller *c, struct session_call *call, Weir__TeamLoads *in)
{
    struct teams *teams = teams_of(c);
    const uint64_t loop = (uint64_t)call->caller.id << 32 | in->loop, now_ms = controller_now(c);
    for (size_t i = 0; i < teams->count; i++) {
        team_rate_report(&teams->all[i].rate, (struct team_load){.loop = loop, .at_ms = now_ms});
    }
    for (size_t i = 0; i < in->n_loads; i++) {
        const Weir__TeamLoads__Load *load = in->loads[i];
        struct team *team = teams_find(c, load->team);
        if (team != NULL) {
            team_rate_report(&team->rate,
                             (struct team_load){loop, now_ms, load->write_bytes, load->owed_bytes});
            team->rejected_writes += load->rejected_writes;
            team->throttled_until_ms =
                load->is_throttled ? now_ms + THROTTLED_MS : team->throttled_until_ms;
        }
    }
    Weir__TeamShares__Share shares[TEAMS_MAX], *pointers[TEAMS_MAX];
    Weir__TeamShares reply = WEIR__TEAM_SHARES__INIT;
    reply.shares = pointers;
    for (size_t i = 0; i < teams->count; i++) {
        const Weir__Team *row = watch_settings(c->watch)->teams[i];
        const struct team *team = &teams->all[i];
        weir__team_shares__share__init(&shares[i]);
        shares[i].team = row->name;
        shares[i].millionths = (uint32_t)(1e6 * team_rate_share(&team->rate, now_ms, loop,
                                                                row->write_bytes, in->all_loops));
        add_verdicts(c, team, row, &shares[i]);
        pointers[reply.n_shares++] = &shares[i];
    }
    reply_message(call, &reply.base);
}
