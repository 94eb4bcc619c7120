/* Brokers that should lead nothing, as they say in their beats (controller/core/fitness.h): the
 * elections prefer others, and what they lead is handed over, a tenth a second. And what brokers
 * measure cluster time by: our clock. What heartbeats say of full disks, expired certificates and
 * times without an active controller becomes events. */
#include <string.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/cluster/copies.h"
#include "controller/active/cluster/internal.h"

enum {
    CONTROLLER_GAP_MS = 5000, /* a shorter time is an ordinary election */
    DISK_SETTLED_MS = 60000,  /* a disk that hovers at its reserve must not flood the events */
};

/* What the events say of a broker. */
struct noted_broker {
    uint32_t id;
    bool is_full, is_expired;
    uint64_t full_ms; /* when it was last seen full */
};

struct fitness_state {
    struct fitness fitness;
    struct noted_broker *noted;
    size_t noted_count, noted_capacity;
    bool gap_is_noted;
};

static struct fitness_state *state_of(const struct controller *c)
{
    return duty_state(c, DUTY_FITNESS);
}

static struct fitness *own(const struct controller *c)
{
    return &state_of(c)->fitness;
}

/* Whatever its clock says: a broker takes the middle one of all controllers'. */
void handle_cluster_time(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)c;
    (void)in;
    Weir__ClusterTime reply;
    weir__cluster_time__init(&reply);
    reply.time_ms = net_wall_ms();
    reply_message(call, &reply.base);
}

static bool is_full(const Weir__BrokerBeat *beat)
{
    return strcmp(beat->disk_state, "full") == 0;
}

static bool is_expired(const struct controller *c, const Weir__BrokerBeat *beat)
{
    return beat->certificate_end_s != 0 && beat->certificate_end_s <= controller_clock_ms(c) / 1000;
}

/* A full disk takes no records: its broker should not lead either, for as long as it is full. */
static uint32_t why_of(const struct controller *c, uint32_t broker, const Weir__BrokerBeat *beat)
{
    bool hangs = beat->unfit == FITNESS_DISK && beat->sync_us / 1000 >= FITNESS_HUNG_MS;
    return is_expired(c, beat)                       ? (uint32_t)FITNESS_CERTIFICATE
           : copies_broker_is_unreachable(c, broker) ? (uint32_t)FITNESS_UNREACHABLE
           : hangs                                   ? (uint32_t)FITNESS_HUNG
           : beat->unfit != 0                        ? beat->unfit
           : is_full(beat)                           ? (uint32_t)FITNESS_FULL
                                                     : (uint32_t)FITNESS_WELL;
}

/* ---- events ---- */

/* NULL: out of memory. */
static struct noted_broker *noted_of(struct fitness_state *state, uint32_t id)
{
    for (size_t i = 0; i < state->noted_count; i++) {
        if (state->noted[i].id == id) {
            return &state->noted[i];
        }
    }
    if (!ARRAY_ROOM(state->noted, state->noted_count, state->noted_capacity)) {
        return NULL;
    }
    state->noted[state->noted_count] = (struct noted_broker){.id = id};
    return &state->noted[state->noted_count++];
}

static void note_broker(struct controller *c, struct noted_broker *noted,
                        const Weir__BrokerBeat *beat)
{
    unsigned long long free_mib = beat->disk_free_bytes >> 20;
    if (is_full(beat) && !noted->is_full && beat->disk_reserve_bytes == 0) {
        command_note(c, "broker-%u refuses records: its disk is full", noted->id);
    } else if (is_full(beat) && !noted->is_full) {
        command_note(c,
                     "broker-%u refuses records: its disk is full (%llu MiB are free, disk-reserve "
                     "is %llu MiB)",
                     noted->id, free_mib, (unsigned long long)(beat->disk_reserve_bytes >> 20));
    }
    if (is_full(beat)) {
        noted->is_full = true;
        noted->full_ms = controller_now(c);
    } else if (noted->is_full && controller_now(c) >= noted->full_ms + DISK_SETTLED_MS) {
        noted->is_full = false;
        command_note(c, "broker-%u has had room on its disk for a minute (%llu MiB are free)",
                     noted->id, free_mib);
    }
    if (beat->certificate_end_s != 0 && is_expired(c, beat) != noted->is_expired) {
        noted->is_expired = !noted->is_expired;
        command_note(c, "broker-%u %s", noted->id,
                     noted->is_expired ? "takes no new connections: its certificate has expired"
                                       : "has a valid certificate again");
    }
}

/* The shortest gap that any broker measured counts, and one broker alone may have been cut off or
 * frozen itself. */
static void note_events(struct controller *c)
{
    struct fitness_state *state = state_of(c);
    size_t count = 0, witnesses = 0;
    uint64_t gap_ms = UINT64_MAX;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct client *client = brokers_client(c, rows[i].id);
        struct noted_broker *noted = client == NULL ? NULL : noted_of(state, rows[i].id);
        if (noted == NULL) {
            continue;
        }
        note_broker(c, noted, client->beat);
        if (client->beat->controller_gap_ms != 0) {
            witnesses++;
            gap_ms = min_u64(gap_ms, client->beat->controller_gap_ms);
        }
    }
    bool had_gap = witnesses >= 2 && gap_ms >= CONTROLLER_GAP_MS;
    if (had_gap && !state->gap_is_noted) {
        command_note(c, "no controller was active for about %llu s, until now",
                     (unsigned long long)(gap_ms / 1000));
    }
    state->gap_is_noted = had_gap;
}

/* ---- leaderships ---- */

static void announce(struct controller *c, const struct fitness_broker *broker)
{
    if (broker->unfit) {
        trace(TRACE_WARNING, "brokers", "broker-%u: %s: transferring leadership to other brokers",
              broker->id, fitness_text(broker->why));
    } else {
        trace(TRACE_INFO, "brokers", "broker-%u may lead again", broker->id);
    }
    elections_feed(c, &(struct election_input){.type = ELECTION_BROKER_FIT,
                                               .broker = broker->id,
                                               .unfit = broker->unfit});
}

void fitness_note_beat(struct controller *c, const struct client *client,
                       const Weir__BrokerBeat *beat)
{
    if (fitness_beat(own(c), controller_now(c), client->broker, why_of(c, client->broker, beat),
                     c->liveness.total) != STATUS_OK) {
        trace(TRACE_WARNING, "brokers", "out of memory: how broker-%u is will be asked again",
              client->broker);
    }
}

bool brokers_may_lead(const struct controller *c, uint32_t broker)
{
    const struct client *client = brokers_client(c, broker);
    return client != NULL && strcmp(client->beat->disk_state, "out") != 0 &&
           fitness_of(own(c), broker) == FITNESS_WELL;
}

uint32_t fitness_heir_of(const struct controller *c, const struct db_shard *row)
{
    uint32_t best = 0, best_leads = 0;
    for (uint32_t v = 0; v < row->cfg.voter_count; v++) {
        uint32_t id = row->cfg.voter[v].broker;
        const struct client *client = brokers_client(c, id);
        if (id == row->leader.broker || !disks_may_lead(c, row->cfg.voter[v])) {
            continue;
        }
        uint32_t leads = id == row->preferred ? 0 : client->beat->leaders + 1;
        if (best == 0 || leads < best_leads) {
            best = id;
            best_leads = leads;
        }
    }
    return best;
}

static bool may_move(const struct controller *c, const struct db_shard *row, uint32_t broker)
{
    return row->phase == DB_SHARD_ACTIVE && row->leader.broker == broker &&
           elections_is_open(c, row->id);
}

/* Begins behind the last one that was asked: one that cannot move does not hold up the others. */
static void move_away(struct controller *c, struct fitness_broker *broker)
{
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards(c->watch, &count);
    uint32_t leading = 0, asked = 0;
    for (size_t i = 0; i < count; i++) {
        leading += may_move(c, rows[i], broker->id) ? 1 : 0;
    }
    uint32_t share = fitness_share(own(c), controller_now(c), broker->id, leading);
    size_t first = 0;
    while (first < count && rows[first]->id <= broker->asked) {
        first++;
    }
    for (size_t i = 0; i < count && asked < share; i++) {
        const struct db_shard *row = rows[(first + i) % count];
        uint32_t heir = may_move(c, row, broker->id) ? fitness_heir_of(c, row) : 0;
        if (heir != 0 && moves_send_handover(c, row, heir)) {
            broker->asked = row->id;
            asked++;
        }
    }
}

static uint64_t tick(struct controller *c)
{
    fitness_forget_silent(own(c), controller_now(c));
    for (size_t i = 0; i < own(c)->count; i++) {
        struct fitness_broker *broker = &own(c)->broker[i];
        if (broker->unfit != broker->told) {
            broker->told = broker->unfit;
            announce(c, broker);
        }
        if (broker->unfit) {
            move_away(c, broker);
        }
    }
    note_events(c);
    return controller_now(c) + FITNESS_EVERY_MS;
}

enum fitness_why brokers_fitness(const struct controller *c, uint32_t broker)
{
    return fitness_of(own(c), broker);
}

static void clear(struct controller *c)
{
    fitness_clear(own(c));
    state_of(c)->noted_count = 0;
    state_of(c)->gap_is_noted = false;
}

static void release(struct controller *c)
{
    fitness_release(own(c));
    free(state_of(c)->noted);
}

const struct duty fitness_duty = {
    .state_bytes = sizeof(struct fitness_state),
    .release = release,
    .begin = tick,
    .tick = tick,
    .end = clear,
};
