/* RISKS: the verdict on every shard, summed up for weirctl health and weirctl upgrade check. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"

enum { STREAMS_MAX = 16, LINKS_MAX = 8 };

struct summary {
    struct controller *c;
    const struct session_call *call;
    Weir__Risks reply;
    Weir__Risks__Stream stream[STREAMS_MAX], *streams[STREAMS_MAX];
    Weir__BrokenLink *links[LINKS_MAX];
    Weir__Risks__Damage damage[STREAMS_MAX], *damages[STREAMS_MAX];
};

static char *text_of(const char *text)
{
    return (char *)(uintptr_t)text; /* protobuf-c has no const; it is only packed */
}

static bool add_brokers(struct summary *s, struct arena *arena)
{
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(s->c->watch, &count);
    Weir__Risks__Broker *brokers = arena_take(arena, (count + 1) * sizeof(*brokers));
    s->reply.brokers = arena_take(arena, (count + 1) * sizeof(Weir__Risks__Broker *));
    for (size_t i = 0; i < count && !arena->failed; i++) {
        weir__risks__broker__init(&brokers[i]);
        brokers[i].id = rows[i].id;
        brokers[i].exhausted_descriptors = copies_exhausted_descriptors(s->c, rows[i].id);
        s->reply.brokers[s->reply.n_brokers++] = &brokers[i];
    }
    return !arena->failed;
}

/* A leader that has committed its epoch proves that the other copies work. */
static void count_on_brokers(struct summary *s, const struct db_shard *row,
                             const struct copies *copies, enum risk_level level)
{
    bool works = level < RISK_STOPPED && elections_is_open(s->c, row->id);
    bool has_hole = copies_next_damage(s->c, row->leader, row->id, 0) != NULL; /* stops a rebuild */
    for (uint32_t v = 0; v < copies->count; v++) {
        uint32_t id = row->cfg.voter[v].broker;
        ARRAY_SEARCH(size_t, at, s->reply.n_brokers, s->reply.brokers[at]->id < id);
        if (at == s->reply.n_brokers || s->reply.brokers[at]->id != id) {
            continue;
        }
        enum copy_state state = copies->state[v];
        bool leads_in_vain = row->leader.broker == id && state != COPY_CURRENT;
        s->reply.brokers[at]->needed +=
            !works || has_hole || leads_in_vain || !risk_can_spare(copies, v);
        s->reply.brokers[at]->unusable +=
            works && row->cfg.voter[v].made && (state == COPY_HALTED || state == COPY_MISSING);
    }
}

static void add_shard(struct summary *s, const struct db_shard *row, Weir__Risks__Stream *stream)
{
    struct copies copies;
    struct risk risk;
    if (copies_assess(s->c, row, &copies, &risk, &(struct error){0}) != STATUS_OK) {
        /* Without a verdict, no replica may be wiped, stopped or given up. */
        copies = (struct copies){.count = row->cfg.voter_count};
        risk = (struct risk){.level = RISK_STOPPED};
    }
    count_on_brokers(s, row, &copies, risk.level);
    s->reply.degraded += risk.level >= RISK_DEGRADED;
    if (risk.level == RISK_ZONE && s->reply.in_one_zone++ == 0) {
        s->reply.zone = text_of(risk.zone);
    }
    stream->is_missing = stream->is_missing && risk.in_state[COPY_MISSING] == copies.count;
    if (risk.level < RISK_NEEDS_RECOVERY || copies.count == 0) { /* 0: it is being restored */
        return;
    }
    if (stream->shards == 0) {
        stream->level = risk.level;
        stream->first = (uint32_t)row->id;
        stream->survivor =
            risk.in_state[COPY_OFFLINE] > 0 ? 0 : copies_best_survivor(s->c, row, &copies);
    }
    stream->shards += risk.level == stream->level;
}

static char *visible_name(const struct summary *s, const struct db_stream *row)
{
    bool is_visible = stream_is_hidden(row->name) ||
                      rights_see(s->c, s->call, row->name, watch_attributes(s->c->watch, row->id));
    return text_of(is_visible ? row->name : "");
}

static void add_stream(struct summary *s, uint32_t id, const Weir__Risks__Stream *found)
{
    const struct db_stream *row = watch_stream(s->c->watch, id);
    if (row == NULL || s->reply.n_streams == STREAMS_MAX) {
        return;
    }
    const Weir__StreamAttributes *attributes = watch_attributes(s->c->watch, id);
    Weir__Risks__Stream *stream = &s->stream[s->reply.n_streams];
    s->streams[s->reply.n_streams++] = stream;
    *stream = *found;
    stream->is_archived = attributes->archive_local_s != 0;
    stream->name = visible_name(s, row);
}

/* With 0 records, all of it is given up, but no fillers have replaced it. */
static void add_damage(struct summary *s, const struct db_shard *row)
{
    bool is_listed =
        s->reply.n_damage < STREAMS_MAX && damage_next(s->c, row, &(Weir__ShardRange){.end = 0});
    const struct db_stream *stream =
        is_listed ? watch_stream(s->c->watch, (uint32_t)(row->id >> 32)) : NULL;
    if (stream != NULL && !stream_is_ledger(stream->name)) {
        Weir__Risks__Damage *damage = &s->damage[s->reply.n_damage];
        s->damages[s->reply.n_damage++] = damage;
        weir__risks__damage__init(damage);
        damage->stream = visible_name(s, stream);
        damage->shard = (uint32_t)row->id;
        damage->records = damage_count(s->c, row, 0);
    }
}

void handle_risks(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    AUTO(arena_release) struct arena arena = {0};
    struct summary s = {.c = c, .call = call, .reply = WEIR__RISKS__INIT};
    if (!add_brokers(&s, &arena)) {
        reply_no_memory(call);
        return;
    }
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count;) {
        uint32_t id = (uint32_t)(rows[i]->id >> 32);
        Weir__Risks__Stream stream = WEIR__RISKS__STREAM__INIT;
        stream.is_missing = true;
        for (; i < count && rows[i]->id >> 32 == id; i++) {
            if (rows[i]->phase != DB_SHARD_DELETED) {
                add_shard(&s, rows[i], &stream);
                add_damage(&s, rows[i]);
            }
        }
        if (stream.shards > 0) {
            add_stream(&s, id, &stream);
        }
    }
    s.reply.streams = s.streams;
    s.reply.links = s.links;
    s.reply.damage = s.damages;
    s.reply.n_links = copies_broken_links(c, s.links, LINKS_MAX);
    reply_message(call, &s.reply.base);
}
