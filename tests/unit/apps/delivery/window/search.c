#include "tests/unit/apps/delivery/window/search.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/window/window.h"
#include "base/check.h"

enum { WORKERS = 4, NAMES = 128, PARTS = 2 };
enum { OUTAGE_AHEAD, OUTAGE_NOW, OUTAGE_OVER };

/* What a worker is, as few bits: two states are the same when their bytes are. */
struct worker {
    uint64_t window, more;
};

struct world {
    uint8_t checkpoint, pending, pending_version, pending_run;
    uint8_t version, run, owner, next_worker, updates, rewinds, pending_moves, outage, unused[4];
    struct worker worker[WORKERS];
    uint8_t store[NAMES]; /* bits of the records in the object of that name; 0: there is none */
    uint8_t net[NAMES];   /* bits of such contents that are on their way to it */
};

struct search {
    const struct search_bounds *bounds;
    struct world *worlds;
    uint32_t *parents;
    const char **steps;
    size_t count, capacity;
    uint32_t *table; /* index + 1 */
    size_t table_size;
    size_t from; /* whose steps are tried */
    size_t broken;
};

/* ---- a worker's window, packed ---- */

static unsigned shift_in(uint64_t *to, unsigned at, uint64_t value, unsigned bits)
{
    CHECK(value < 1ULL << bits);
    *to |= value << at;
    return at + bits;
}

static uint64_t shift_out(uint64_t from, unsigned *at, unsigned bits)
{
    uint64_t value = from >> *at & ((1ULL << bits) - 1);
    *at += bits;
    return value;
}

/* There are two versions, so the only move is to version 1. */
static struct window_note with_moves(struct window_note note, uint64_t moves)
{
    bool has_room = moves == 0 || window_note_move(&note, 1, WINDOW_DATA);
    CHECK(has_room);
    return note;
}

static uint32_t last_version(const struct window_note *note)
{
    return note->move_count > 0 ? note->moves[note->move_count - 1].version : note->version;
}

static unsigned pack_span(uint64_t *to, unsigned at, const struct window_span *span)
{
    at = shift_in(to, at, span->from.offset, 2);
    at = shift_in(to, at, span->to.offset, 2);
    at = shift_in(to, at, span->end.offset, 2);
    at = shift_in(to, at, span->records, 2);
    at = shift_in(to, at, span->note.version, 1);
    at = shift_in(to, at, span->note.run, 1);
    at = shift_in(to, at, span->note.move_count, 1);
    at = shift_in(to, at, span->again, 1);
    return shift_in(to, at, span->cut, 1);
}

static struct window_span unpack_span(uint64_t from, unsigned *at)
{
    struct window_span span = {0};
    span.from.offset = shift_out(from, at, 2);
    span.to.offset = shift_out(from, at, 2);
    span.end.offset = shift_out(from, at, 2);
    span.records = shift_out(from, at, 2);
    span.note.version = (uint32_t)shift_out(from, at, 1);
    span.note.run = (uint32_t)shift_out(from, at, 1);
    span.note = with_moves(span.note, shift_out(from, at, 1));
    span.again = shift_out(from, at, 1) != 0;
    span.cut = shift_out(from, at, 1) != 0;
    return span;
}

struct unpacked {
    struct window window;
    unsigned fed;   /* the next record that it is given */
    unsigned acked; /* objects of .sent, as bits */
};

static struct worker pack(const struct unpacked *from)
{
    const struct window *w = &from->window;
    struct worker worker = {0};
    unsigned at = pack_span(&worker.window, 0, &w->open);
    at = pack_span(&worker.window, at, &w->sent);
    (void)pack_span(&worker.window, at, &w->done);
    at = shift_in(&worker.more, 0, 1, 1); /* it is there */
    at = shift_in(&worker.more, at, (uint64_t)w->under_way, 3);
    at = shift_in(&worker.more, at, w->newest.version, 1);
    at = shift_in(&worker.more, at, w->newest.run, 1);
    at = shift_in(&worker.more, at, from->fed, 2);
    (void)shift_in(&worker.more, at, from->acked, 2);
    return worker;
}

static const struct window_limits limits = {.bytes = 100, .records = 100};

static struct unpacked unpack(const struct worker *worker)
{
    struct unpacked out = {.window = {.leased = true, .limits = limits}};
    unsigned at = 0;
    out.window.open = unpack_span(worker->window, &at);
    out.window.sent = unpack_span(worker->window, &at);
    out.window.done = unpack_span(worker->window, &at);
    at = 1;
    out.window.under_way = (enum window_order)shift_out(worker->more, &at, 3);
    out.window.newest.version = (uint32_t)shift_out(worker->more, &at, 1);
    out.window.newest.run = (uint32_t)shift_out(worker->more, &at, 1);
    out.fed = (unsigned)shift_out(worker->more, &at, 2);
    out.acked = (unsigned)shift_out(worker->more, &at, 2);
    return out;
}

/* ---- states ---- */

static uint64_t hash_of(const struct world *world)
{
    uint64_t words[sizeof(*world) / 8], hash = 0;
    memcpy(words, world, sizeof(*world));
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        hash = (hash ^ words[i]) * 0x9e3779b97f4a7c15U;
        hash ^= hash >> 29;
    }
    return hash;
}

static void grow(struct search *s)
{
    if (s->count == s->capacity) {
        s->capacity = s->capacity == 0 ? 1 << 14 : 2 * s->capacity;
        s->worlds = realloc(s->worlds, s->capacity * sizeof(*s->worlds));
        s->parents = realloc(s->parents, s->capacity * sizeof(*s->parents));
        s->steps = realloc(s->steps, s->capacity * sizeof(*s->steps));
        free(s->table);
        s->table_size = 4 * s->capacity;
        s->table = calloc(s->table_size, sizeof(*s->table));
        CHECK(s->worlds != NULL && s->parents != NULL && s->steps != NULL && s->table != NULL);
        for (size_t i = 0; i < s->count; i++) {
            size_t at = hash_of(&s->worlds[i]) & (s->table_size - 1);
            while (s->table[at] != 0) {
                at = (at + 1) & (s->table_size - 1);
            }
            s->table[at] = (uint32_t)i + 1;
        }
    }
}

/* Each record below the checkpoint is in exactly one object of this run. */
static bool is_broken(const struct search *s, const struct world *world)
{
    unsigned seen[4] = {0};
    unsigned run = s->bounds->without == SEARCH_REWOUND_SAME_NAMES ? 0 : world->run;
    for (unsigned name = 0; name < NAMES; name++) {
        for (unsigned i = 0; (name >> 4 & 1) == run && i < s->bounds->records; i++) {
            seen[i] += world->store[name] >> i & 1;
        }
    }
    for (unsigned i = 0; i < world->checkpoint; i++) {
        if (seen[i] != 1) {
            return true;
        }
    }
    return false;
}

static void reach(struct search *s, const struct world *world, const char *step)
{
    size_t at = hash_of(world) & (s->table_size - 1);
    while (s->table[at] != 0) {
        if (memcmp(&s->worlds[s->table[at] - 1], world, sizeof(*world)) == 0) {
            return;
        }
        at = (at + 1) & (s->table_size - 1);
    }
    s->worlds[s->count] = *world;
    s->parents[s->count] = (uint32_t)s->from;
    s->steps[s->count] = step;
    s->table[at] = (uint32_t)++s->count;
    if (s->broken == 0 && is_broken(s, world)) {
        s->broken = s->count - 1;
    }
    grow(s);
}

/* ---- objects ---- */

/* Records go to two prefixes by turns; the definition's version is part of both. */
static unsigned object_name(const struct search *s, const struct window_span *span, unsigned part,
                            unsigned who)
{
    unsigned more = s->bounds->without == SEARCH_RANDOM_NAMES     ? who
                    : s->bounds->without == SEARCH_NAMES_WITH_END ? (unsigned)span->to.offset
                                                                  : 0;
    unsigned run = s->bounds->without == SEARCH_REWOUND_SAME_NAMES ? 0 : span->note.run;
    return more << 5 | run << 4 | last_version(&span->note) << 3 | part << 2 |
           (unsigned)span->from.offset;
}

static bool is_rejected(const struct world *world, unsigned name)
{
    return world->outage == OUTAGE_NOW && (name >> 3 & 1) == 0;
}

/* What a store has after a PUT. */
static void put_object(const struct search *s, struct world *world, unsigned name, uint8_t records)
{
    if (!is_rejected(world, name) && (!s->bounds->first_wins || world->store[name] == 0)) {
        world->store[name] = records;
    }
}

static uint8_t object_records(const struct window_span *span, unsigned part)
{
    uint8_t records = 0;
    for (uint64_t i = span->from.offset; i < span->to.offset; i++) {
        records |= i % PARTS == part ? (uint8_t)(1U << i) : 0;
    }
    return records;
}

/* ---- steps ---- */

static void put_back(struct search *s, struct world world, unsigned who,
                     const struct unpacked *worker, const char *step)
{
    world.worker[who] = pack(worker);
    reach(s, &world, step);
}

static void deliver(struct search *s, const struct world *now, unsigned who)
{
    struct unpacked worker = unpack(&now->worker[who]);
    unsigned all = 0;
    for (unsigned part = 0; part < PARTS; part++) {
        uint8_t records = object_records(&worker.window.sent, part);
        unsigned name = object_name(s, &worker.window.sent, part, who);
        all |= records != 0 ? 1U << part : 0;
        if (records == 0 || (worker.acked >> part & 1) != 0) {
            continue;
        }
        struct world next = *now;
        struct unpacked acked = worker;
        acked.acked |= 1U << part;
        put_object(s, &next, name, records);
        put_back(s, next, who, is_rejected(now, name) ? &worker : &acked, "put");
        next = *now;
        next.net[name] |= (uint8_t)(1U << records);
        reach(s, &next, "put that hangs");
        if (s->bounds->without == SEARCH_NOT_ACKNOWLEDGED) {
            put_back(s, next, who, &acked, "put, taken for done");
        }
    }
    if (worker.acked == all) {
        worker.acked = 0;
        (void)window_step(&worker.window, 0, &(struct window_input){.type = WINDOW_DONE});
        put_back(s, *now, who, &worker, "delivered");
    }
}

/* As server/correct.c: the target rejects the window and has no part of it, and there is a newer version. */
static void move(struct search *s, const struct world *now, unsigned who)
{
    struct world next = *now;
    struct unpacked worker = unpack(&now->worker[who]);
    struct window_span *sent = &worker.window.sent;
    bool may_move = now->outage == OUTAGE_NOW && now->owner == who + 1 && worker.acked == 0 &&
                    last_version(&sent->note) < worker.window.newest.version;
    for (unsigned part = 0; part < PARTS && s->bounds->without != SEARCH_MOVE_NOT_CHECKED; part++) {
        may_move &= now->store[object_name(s, sent, part, who)] == 0;
    }
    if (may_move) {
        sent->note = with_moves(sent->note, 1);
        next.pending_moves = s->bounds->without != SEARCH_MOVE_NOT_STORED;
        put_back(s, next, who, &worker, "move");
    }
}

static void store_checkpoint(struct search *s, const struct world *now, unsigned who)
{
    struct world next = *now;
    struct unpacked worker = unpack(&now->worker[who]);
    const struct window *w = &worker.window;
    if (now->owner != who + 1) { /* FENCED: it stops */
        next.worker[who] = (struct worker){0};
        reach(s, &next, "fenced");
        return;
    }
    if (w->under_way != WINDOW_PREPARE) {
        next.checkpoint = (uint8_t)w->done.to.offset;
        next.pending = next.pending_moves = next.pending_version = next.pending_run = 0;
    }
    if (w->under_way != WINDOW_COMMIT) {
        next.pending = (uint8_t)w->sent.to.offset;
        next.pending_version = (uint8_t)w->sent.note.version;
        next.pending_run = (uint8_t)w->sent.note.run;
        next.pending_moves = (uint8_t)w->sent.note.move_count;
    }
    const char *step = w->under_way == WINDOW_PREPARE  ? "prepare"
                       : w->under_way == WINDOW_COMMIT ? "commit"
                                                       : "advance";
    (void)window_step(&worker.window, 0, &(struct window_input){.type = WINDOW_DONE});
    put_back(s, next, who, &worker, step);
}

static void work(struct search *s, const struct world *now, unsigned who)
{
    struct unpacked worker = unpack(&now->worker[who]), next = worker;
    struct world without = *now;
    without.worker[who] = (struct worker){0};
    reach(s, &without, "die");
    if (worker.fed < s->bounds->records) {
        struct window_input record = {
            .type = WINDOW_RECORD, .at = {.offset = worker.fed + 1}, .bytes = 1};
        next.fed += !window_step(&next.window, 0, &record).refused;
        put_back(s, *now, who, &next, "record");
    }
    if (worker.window.newest.version != now->version) {
        next = worker;
        const struct window_input update = {
            .type = WINDOW_UPDATE,
            .note = {.version = now->version, .run = worker.window.newest.run},
            .limits = limits};
        (void)window_step(&next.window, 0, &update);
        put_back(s, *now, who, &next, "learn");
    }
    switch (worker.window.under_way) {
    case WINDOW_PREPARE:
    case WINDOW_COMMIT:
    case WINDOW_ADVANCE:
        store_checkpoint(s, now, who);
        break;
    case WINDOW_DELIVER:
        deliver(s, now, who);
        move(s, now, who);
        break;
    case WINDOW_WAIT:
        next = worker;
        (void)window_step(&next.window, 0, &(struct window_input){.type = WINDOW_TICK});
        put_back(s, *now, who, &next, "cut");
        break;
    case WINDOW_FINISH:
    default:
        UNREACHABLE(); /* the shard never ends here */
    }
}

/* A new worker gets the lease; whoever had it may go on without knowing. */
static void take(struct search *s, const struct world *now)
{
    struct world next = *now;
    struct unpacked worker = {.fed = now->checkpoint};
    const struct window_input update = {.type = WINDOW_UPDATE,
                                        .note = {.version = now->version, .run = now->run},
                                        .limits = limits};
    const struct window_input begin = {
        .type = WINDOW_BEGIN,
        .at = {.offset = now->checkpoint},
        .pending = now->pending != 0,
        .end = {.offset = now->pending},
        .note = with_moves(
            (struct window_note){.version = now->pending_version, .run = now->pending_run},
            now->pending_moves)};
    (void)window_step(&worker.window, 0, &update);
    (void)window_step(&worker.window, 0, &begin);
    next.owner = ++next.next_worker;
    put_back(s, next, next.owner - 1U, &worker, "take");
}

/* A request in flight, or a worker that has lost its lease without knowing. */
static bool has_stale_writer(const struct world *now)
{
    bool found = false;
    for (unsigned name = 0; name < NAMES; name++) {
        found |= now->net[name] != 0;
    }
    for (unsigned who = 0; who < WORKERS; who++) {
        found |= now->worker[who].more != 0 && now->owner != who + 1;
    }
    return found;
}

static void change_outage(struct search *s, const struct world *now)
{
    struct world next = *now;
    next.outage++;
    if (s->bounds->outage && now->outage == OUTAGE_AHEAD) {
        reach(s, &next, "target rejects");
    } else if (now->outage == OUTAGE_NOW &&
               (s->bounds->without == SEARCH_REPAIRED_EARLY || !has_stale_writer(now))) {
        reach(s, &next, "target repaired");
    }
}

static void operate(struct search *s, const struct world *now)
{
    struct world next = *now;
    if (now->updates < s->bounds->updates) {
        next.updates++;
        next.version++;
        reach(s, &next, "update");
    }
    next = *now;
    if (now->rewinds < s->bounds->rewinds) {
        next.rewinds++;
        next.run++;
        next.owner = next.checkpoint = next.pending = next.pending_moves = 0;
        next.pending_version = next.pending_run = 0;
        reach(s, &next, "rewind");
    }
    for (unsigned name = 0; name < NAMES; name++) {
        for (unsigned records = 1; now->net[name] != 0 && records < 8; records++) {
            if ((now->net[name] >> records & 1) != 0) {
                next = *now;
                next.net[name] &= (uint8_t) ~(1U << records);
                put_object(s, &next, name, (uint8_t)records);
                reach(s, &next, "arrives late");
            }
        }
    }
}

static void write_path(const struct search *s, size_t at, char *out, size_t size)
{
    const char *steps[200];
    size_t count = 0;
    for (; at != 0 && count < 200; at = s->parents[at]) {
        steps[count++] = s->steps[at];
    }
    size_t length = 0;
    while (count > 0 && length < size) {
        length += (size_t)snprintf(out + length, size - length, "%s, ", steps[--count]);
    }
}

struct search_result search_run(const struct search_bounds *bounds)
{
    struct search s = {.bounds = bounds};
    struct search_result result = {0};
    CHECK(bounds->records <= 3 && bounds->workers <= WORKERS);
    grow(&s);
    struct world first = {0};
    reach(&s, &first, "");
    for (; s.from < s.count && s.broken == 0; s.from++) {
        struct world now = s.worlds[s.from];
        operate(&s, &now);
        change_outage(&s, &now);
        if (now.next_worker < bounds->workers) {
            take(&s, &now);
        }
        for (unsigned who = 0; who < WORKERS; who++) {
            if (now.worker[who].more != 0) {
                work(&s, &now, who);
            }
        }
    }
    result.states = s.count;
    result.broken = s.broken != 0;
    write_path(&s, s.broken, result.path, sizeof(result.path));
    free(s.worlds);
    free(s.parents);
    free((void *)s.steps);
    free(s.table);
    return result;
}
