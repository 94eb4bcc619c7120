/* What teams use, by the brokers' reports, and what is left of their quotas (docs/internals/quotas.md).
 * For TEAM_LOADS, TEAMS and metrics. */
#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "base/rejected_stream.h"
#include "base/stream_name.h"
#include "controller/active/health/flows.h"
#include "controller/active/queues/topic_space.h"
#include "controller/active/teams/owners.h"
#include "controller/context/rights.h"
#include "controller/core/lag/lag.h"
#include "controller/core/team_rate.h"
#include "lib/team/team.h"
#include "proto/schema/archive_rules.h"

enum {
    EVERY_MS = 1000,
    INCOMPLETE_MS = 15000,   /* for so long, sums that lack a report lift no verdict */
    FIRST_REPORTS_MS = 6000, /* nor does a new controller: it takes young shards for empty */
    THROTTLED_MS = 60000,    /* for so long, a rejected write shows in health */
    TOPICS_PER_TICK = 500,
    MOVES_PER_TICK = 50,
    MOVE_AGAIN_MS = 60000,
    FREE_EVERY_MS = 10000, /* each trim changes the metadata of all brokers */
};

struct team {
    char name[TEAM_NAME_MAX + 1];
    struct team_sums {
        uint64_t stream_bytes, queue_bytes, topic_bytes, shards;
        uint64_t derived_bytes, derived_shards; /* they count only with Team.counts_all */
        uint64_t owed_bytes;      /* the part of topic_bytes that waits for subscribers */
        uint64_t delivered_bytes; /* that topics keep while the team has room; they never count */
        bool is_incomplete;
    } sums;
    uint64_t complete_ms; /* when the sums last were */
    struct team_rate rate;
    uint64_t rejected_writes, throttled_until_ms;
    uint64_t fan_out_bytes; /* sent to HTTP subscribers, and not yet paid for by its rate */
    uint64_t fan_out_quota; /* the rate at which that debt arose */
    struct {
        uint32_t *ids; /* owned */
        size_t count, capacity;
    } exchanges;
};

struct teams {
    size_t count;
    struct team all[TEAMS_MAX]; /* as in the settings */
    uint64_t began_ms, paid_ms, free_ms;
    struct topic_archives archives;
    uint64_t topics_version;  /* rows up to here are in the right streams, or were told to move */
    uint64_t topics_again_ms; /* when all are checked again, since a move may fail; or 0 */
};

static struct teams *own(const struct controller *c)
{
    return duty_state(c, DUTY_TEAMS);
}

/* NULL: there is none. */
static struct team *find(const struct controller *c, const char *name)
{
    size_t at = own(c)->count == 0 ? 0 : team_index(watch_settings(c->watch), name);
    return at < own(c)->count ? &own(c)->all[at] : NULL;
}

static uint64_t stored_bytes(const struct team *team, bool counts_all)
{
    return team->sums.stream_bytes + team->sums.queue_bytes + team->sums.topic_bytes +
           (counts_all ? team->sums.derived_bytes : 0);
}

static uint64_t open_shards(const struct team *team, bool counts_all)
{
    return team->sums.shards + (counts_all ? team->sums.derived_shards : 0);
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
    struct teams *teams = own(c);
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

/* ---- sums ---- */

static uint64_t count_open_shards(const struct controller *c, const struct db_stream *stream)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(stream->id, i));
        count +=
            shard != NULL && shard->phase != DB_SHARD_DELETED &&
            (shard->lineage.state == DB_SHARD_OPEN || shard->lineage.state == DB_SHARD_SEALING);
    }
    return count;
}

/* A shard that is retained by size drops whole segments, and only further puts end its last one. A
 * full team makes no puts. So what the shard has beyond its usual size does not count. */
static uint64_t excess_bytes(const struct controller *c, const struct db_stream *stream,
                             const Weir__StreamAttributes *attributes)
{
    uint64_t kept = (uint64_t)attributes->retention_mib << 20, excess = 0;
    if (kept == 0 || archive_forbids_size(attributes)) {
        return 0;
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(stream->id, i));
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(stream->id, i));
        if (shard != NULL && shard->phase != DB_SHARD_DELETED && size != NULL) {
            excess += size->bytes - min_u64(size->bytes, kept + kept / 4);
        }
    }
    return excess;
}

static void add_stream(struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, stream->id);
    const Weir__Team *row = team_of_stream(watch_settings(c->watch), stream->name, attributes);
    struct team *team = row == NULL ? NULL : find(c, row->name);
    if (team != NULL) {
        uint64_t bytes = 0;
        team->sums.is_incomplete |= !sizes_of_stream(c, stream, &bytes);
        team->sums.stream_bytes += bytes - excess_bytes(c, stream, attributes);
        team->sums.shards += count_open_shards(c, stream);
    }
}

/* False: the stream is not one of an SQL application or a delivery. */
static bool add_derived(struct controller *c, const struct db_stream *stream)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct owner owner = owners_of_internal_stream(c, stream, &arena);
    struct team *team = owner.team == NULL ? NULL : find(c, owner.team->name);
    if (team == NULL) {
        return owner.kind != ARN_CLUSTER;
    }
    uint64_t bytes = 0;
    (void)sizes_of_stream(c, stream, &bytes); /* new ones come often, and must delay no verdict */
    team->sums.derived_bytes += bytes;
    if (stream_is_exchange(stream->name)) {
        team->sums.derived_shards += count_open_shards(c, stream);
        if (ARRAY_ROOM(team->exchanges.ids, team->exchanges.count, team->exchanges.capacity)) {
            team->exchanges.ids[team->exchanges.count++] = stream->id;
        }
    }
    return true;
}

static void add_topics(struct controller *c, const struct db_stream *stream)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__TopicStream *row = db_topic_stream_get(c->db, stream->id, &arena);
    struct team *team = row == NULL ? NULL : find(c, row->team);
    uint64_t bytes = 0, owed = 0;
    if (team == NULL) {
        return;
    }
    team->sums.is_incomplete |= !sizes_of_stream(c, stream, &bytes) || !own(c)->archives.is_current;
    if (topic_archives_are_in(&own(c)->archives, stream->id)) {
        team->sums.topic_bytes += bytes;
    } else if (bytes > 0) {
        team->sums.is_incomplete |= !topic_space_owed(c, row, &owed);
        team->sums.topic_bytes += owed;
        team->sums.owed_bytes += owed;
        team->sums.delivered_bytes += bytes - min_u64(bytes, owed);
    }
}

/* False: its leader has not reported what it holds. */
static bool add_ledger(struct controller *c, const struct db_stream *stream)
{
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, db_shard_id(stream->id, 0));
    for (size_t i = 0; report != NULL && i < report->n_teams; i++) {
        struct team *team = find(c, report->teams[i]->team);
        if (team != NULL) {
            team->sums.queue_bytes += report->teams[i]->bytes;
        }
    }
    return report != NULL && report->error[0] == '\0';
}

static void sum_up(struct controller *c)
{
    struct teams *teams = own(c);
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    bool lacks_ledger = false;
    for (size_t i = 0; i < teams->count; i++) {
        teams->all[i].sums = (struct team_sums){0};
        teams->all[i].exchanges.count = 0;
    }
    if (teams->count > 0) {
        topic_archives_follow(c, &teams->archives);
    }
    for (size_t i = 0; teams->count > 0 && i < count; i++) {
        if (streams[i]->state == DB_STREAM_DELETING || stream_is_of_rejected(streams[i]->name)) {
            continue;
        }
        if (stream_is_ledger(streams[i]->name)) {
            lacks_ledger |= !add_ledger(c, streams[i]);
        } else if (stream_is_of_topics(streams[i]->name)) {
            add_topics(c, streams[i]);
        } else if (!stream_is_internal(streams[i]->name) || !add_derived(c, streams[i])) {
            add_stream(c, streams[i]);
        }
    }
    for (struct team *team = teams->all; team < teams->all + teams->count; team++) {
        team->sums.is_incomplete |= lacks_ledger;
        team->complete_ms = team->sums.is_incomplete ? team->complete_ms : controller_now(c);
    }
}

uint32_t teams_spare_shards(const struct controller *c, const struct db_stream *stream)
{
    const Weir__Team *row = team_of_stream(watch_settings(c->watch), stream->name,
                                           watch_attributes(c->watch, stream->id));
    const struct team *team = row == NULL || row->shards == 0 ? NULL : find(c, row->name);
    return team == NULL
               ? SHARDS_PER_STREAM_MAX
               : (uint32_t)min_u64(row->shards -
                                       min_u64(row->shards, open_shards(team, row->counts_all)),
                                   SHARDS_PER_STREAM_MAX);
}

/* ---- what topics have delivered ---- */

/* It stays for replays until the team's quota has no room for it. */
static void free_delivered(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    struct teams *teams = own(c);
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (teams->count == 0 || !teams->archives.is_current || controller_now(c) < teams->free_ms) {
        return;
    }
    teams->free_ms = controller_now(c) + FREE_EVERY_MS;
    for (const Weir__TopicStream *stream = db_topic_stream_seek(c->db, 0, &arena); stream != NULL;
         stream = db_topic_stream_seek(c->db, stream->stream + 1, &arena)) {
        const struct team *team = find(c, stream->team);
        const Weir__Team *row = team == NULL ? NULL : settings->teams[team - teams->all];
        if (row != NULL && row->stored_bytes != 0 &&
            stored_bytes(team, row->counts_all) + team->sums.delivered_bytes > row->stored_bytes &&
            !topic_archives_are_in(&teams->archives, stream->stream)) {
            topic_space_free_delivered(c, stream);
        }
    }
}

void teams_note_fan_out(const struct controller *c, const char *name, uint64_t bytes)
{
    struct team *team = find(c, name);
    if (team != NULL) {
        team->fan_out_bytes += bytes;
    }
}

/* As at the brokers, another quota forgives the debt. */
static void pay_for_fan_out(struct controller *c)
{
    struct teams *teams = own(c);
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

static bool fan_out_is_ahead(const struct team *team, const Weir__Team *row)
{
    return row->write_bytes != 0 && team->fan_out_bytes / 2 > row->write_bytes;
}

/* ---- topics get into their teams' streams ---- */

static bool is_misplaced(struct controller *c, const Weir__TopicRow *row, struct arena *arena)
{
    const Weir__TopicStream *stream =
        row->deleted_ms != 0 || row->n_places == 0
            ? NULL
            : db_topic_stream_get(c->db, row->places[row->n_places - 1]->stream, arena);
    return stream != NULL &&
           strcmp(stream->team, team_of_topic_stream(watch_settings(c->watch), row)) != 0;
}

/* Returns whether it has reached the newest row. */
static bool move_topics(struct controller *c)
{
    struct teams *teams = own(c);
    uint64_t ids[MOVES_PER_TICK];
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.topic = &topic;
    command.retry_keys = ids;
    command.follow_aliases = true; /* with it, each is placed anew */
    if (teams->topics_again_ms != 0 && controller_now(c) >= teams->topics_again_ms) {
        teams->topics_version = teams->topics_again_ms = 0;
    }
    bool is_done = false;
    for (size_t i = 0; !is_done && i < TOPICS_PER_TICK && command.n_retry_keys < MOVES_PER_TICK;
         i++) {
        AUTO(arena_release) struct arena arena = {0};
        const Weir__TopicRow *row = db_topic_since(c->db, false, teams->topics_version, &arena);
        is_done = row == NULL;
        teams->topics_version = is_done ? teams->topics_version : row->version;
        if (!is_done && is_misplaced(c, row, &arena)) {
            ids[command.n_retry_keys++] = row->id;
        }
    }
    if (command.n_retry_keys > 0) {
        teams->topics_again_ms = controller_now(c) + MOVE_AGAIN_MS;
        queues_propose(c, &command, command.n_retry_keys);
    }
    return is_done;
}

/* ---- calls ---- */

static void on_team_changed(struct controller *c, const struct db_result *result)
{
    if (result->status == STATUS_OK) {
        own(c)->topics_version = 0;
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

static Weir__TeamShares__Share__Storage judge_storage(const struct controller *c,
                                                      const struct team *team,
                                                      const Weir__Team *row)
{
    if (row->stored_bytes != 0 && stored_bytes(team, row->counts_all) >= row->stored_bytes) {
        return WEIR__TEAM_SHARES__SHARE__STORAGE__FULL;
    }
    uint64_t now_ms = controller_now(c);
    return now_ms < own(c)->began_ms + FIRST_REPORTS_MS ||
                   (team->sums.is_incomplete && now_ms < team->complete_ms + INCOMPLETE_MS)
               ? WEIR__TEAM_SHARES__SHARE__STORAGE__UNKNOWN
               : WEIR__TEAM_SHARES__SHARE__STORAGE__HAS_ROOM;
}

static void add_verdicts(const struct controller *c, const struct team *team, const Weir__Team *row,
                         Weir__TeamShares__Share *out)
{
    out->storage = judge_storage(c, team, row);
    out->stored_quota = row->stored_bytes;
    out->holds_publishes = row->counts_all && fan_out_is_ahead(team, row);
    if (out->storage == WEIR__TEAM_SHARES__SHARE__STORAGE__FULL) {
        /* Otherwise its topics would wait for its queues, and its queues for its topics. */
        out->takes_copies =
            stored_bytes(team, row->counts_all) - team->sums.owed_bytes < row->stored_bytes;
        out->exchanges = team->exchanges.ids;
        out->n_exchanges = row->counts_all ? team->exchanges.count : 0;
    }
}

void handle_team_loads(struct controller *c, struct session_call *call, Weir__TeamLoads *in)
{
    struct teams *teams = own(c);
    const uint64_t loop = (uint64_t)call->caller.id << 32 | in->loop, now_ms = controller_now(c);
    for (size_t i = 0; i < teams->count; i++) {
        team_rate_report(&teams->all[i].rate, (struct team_load){.loop = loop, .at_ms = now_ms});
    }
    for (size_t i = 0; i < in->n_loads; i++) {
        const Weir__TeamLoads__Load *load = in->loads[i];
        struct team *team = find(c, load->team);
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

static Weir__Teams__Use use_of(const struct controller *c, size_t index)
{
    const struct team *team = &own(c)->all[index];
    Weir__Teams__Use use = WEIR__TEAMS__USE__INIT;
    use.team = watch_settings(c->watch)->teams[index];
    use.stream_bytes = team->sums.stream_bytes;
    use.queue_bytes = team->sums.queue_bytes;
    use.topic_bytes = team->sums.topic_bytes;
    use.is_incomplete = team->sums.is_incomplete;
    use.derived_bytes = team->sums.derived_bytes;
    use.derived_shards = team->sums.derived_shards;
    use.shards = open_shards(team, use.team->counts_all);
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
    sum_up(c);
    for (size_t i = 0; i < own(c)->count; i++) {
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
        write_ratio(m, row->name, "stored-bytes", stored_bytes(team, true), row->stored_bytes);
    }
    if (team->sums.derived_shards > 0) {
        write_ratio(m, row->name, "shards", open_shards(team, true), row->shards);
    }
    if (fan_out_is_ahead(team, row)) {
        write_ratio(m, row->name, "write-bytes", row->write_bytes, row->write_bytes);
    }
}

void teams_metrics(const struct controller *c, struct metrics *m)
{
    size_t count = c->active ? own(c)->count : 0;
    metrics_family(m, "weir_team_quota_used_ratio", METRIC_GAUGE,
                   "How much of a quota a team uses; 1 is all of it.");
    for (size_t i = 0; i < count; i++) {
        const Weir__Teams__Use use = use_of(c, i);
        const Weir__Team *row = use.team;
        write_ratio(m, row->name, "stored-bytes", stored_bytes(&own(c)->all[i], row->counts_all),
                    row->stored_bytes);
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
            write_uncounted(m, &own(c)->all[i], row);
        }
    }
    metrics_family(m, "weir_team_rejected_writes_total", METRIC_COUNTER,
                   "Batches, sends and publishes that a team's quotas have rejected.");
    for (size_t i = 0; i < count; i++) {
        metrics_put(m, (double)own(c)->all[i].rejected_writes, "team", own(c)->all[i].name, NULL);
    }
}

/* ---- life ---- */

/* Without teams it rests, once no topic is left in a team's stream. */
static uint64_t tick(struct controller *c)
{
    sum_up(c);
    free_delivered(c);
    pay_for_fan_out(c);
    return move_topics(c) && own(c)->count == 0 ? 0 : controller_now(c) + EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    own(c)->began_ms = own(c)->paid_ms = controller_now(c);
    follow_settings(c);
    return own(c)->count == 0 ? 0 : controller_now(c) + EVERY_MS;
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->renewed) {
        topic_archives_release(&own(c)->archives);
    }
    if (changes->settings || changes->renewed) {
        follow_settings(c);
    }
    if (own(c)->count > 0) {
        duty_by(c, DUTY_TEAMS, controller_now(c) + EVERY_MS);
    }
}

static void end(struct controller *c)
{
    struct teams *teams = own(c);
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
                                .end = end};
