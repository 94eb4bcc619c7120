/* All interleavings of the owners of one shard, for one subscription and a few messages. The real
 * core decides what each owner does. A former owner goes on for as long as it likes (or never: a
 * crash), requests are repeated and their replies come late, the filter changes between two
 * messages, and the queue changes its layout. Compiled with the core's mutants. */
#include <stdlib.h>
#include <string.h>

#include "apps/topics/fanout/fanout.h"
#include "apps/topics/fanout/mutant.h"
#include "base/array.h"
#include "base/idmap.h"
#include "tests/support/test.h"

int weir_mutant;

/* Rules of queues, which the model has in their place. */
enum { MUTANT_NO_MARKS = FANOUT_MUTANT_COUNT, MUTANT_NEWEST_LAYOUT_FIRST };
enum { MESSAGES = 4, OWNERS = 3, LATE_MS = 1000000, SEEN_SLOTS = 1 << 22 };

struct bounds {
    bool is_queue;
    unsigned messages, owners, open, failures;
    unsigned spans;         /* 0: one */
    unsigned change;        /* the first message under the second version */
    unsigned before, after; /* bits of the messages that each version's filter passes */
};

struct row {
    uint8_t exists, offset, open; /* open: bits */
    uint8_t detail_size, detail[1 + 4 * MESSAGES];
};

struct owner {
    struct fanout_pass pass;
    struct fanout_source source;
    struct fanout_item items[MESSAGES];
    struct span spans[MESSAGES + 1];
    uint8_t batch[MESSAGES]; /* by its first offset: bits of the messages of a request */
    uint8_t applied;         /* bits, by first offset: the queue has had the request */
    uint8_t unproven;        /* bits of the messages that have failed since the last success */
    struct row write;
    bool is_written;
};

/* There is one, so the core's pointers stay valid when a copy is put back. */
static struct world {
    struct owner owner[OWNERS];
    struct row row;
    uint8_t owners, checkpoint, failures, layout, mark[2];
    uint8_t settled; /* bits: delivered, or rightly given up */
} world;

static struct bounds bounds;
static struct fanout_limits limits;
static const char *violation;

static void require(bool holds, const char *otherwise)
{
    violation = holds || violation != NULL ? violation : otherwise;
}

static unsigned below(uint64_t offset)
{
    return (1U << offset) - 1;
}

static unsigned expected(void)
{
    unsigned early = below(bounds.change);
    return ((bounds.before & early) | (bounds.after & ~early)) & below(bounds.messages);
}

/* As a worker sees it. The message at offset N has the revision N + 1. */
static bool matches(uint64_t offset)
{
    uint64_t change = bounds.change + 1;
    return (fanout_version_covers(1, change, offset + 1) && (bounds.before >> offset & 1) != 0) ||
           (fanout_version_covers(change, 0, offset + 1) && (bounds.after >> offset & 1) != 0);
}

static struct fanout_message message_at(uint64_t offset)
{
    return (struct fanout_message){offset, &world, 1, false};
}

static void new_source(struct owner *o)
{
    list_init(&o->pass.sources);
    fanout_source_init(&o->source, &o->pass, bounds.is_queue);
    o->source.items = o->items;
    o->source.capacity = MESSAGES;
    o->source.parked.spans = (struct spans){o->spans, 0, MESSAGES + 1};
    fanout_set_requests(&o->source, 2);
}

static bool has_lease(const struct owner *o)
{
    return o == &world.owner[world.owners - 1];
}

/* ---- steps; false: it cannot happen now ---- */

static void add_owner(void)
{
    struct owner *o = &world.owner[world.owners++];
    uint64_t open[MESSAGES];
    struct fanout_cursor cursor = {.offset = world.row.offset,
                                   .open = open,
                                   .detail = bytes_of(world.row.detail, world.row.detail_size)};
    fanout_pass_init(&o->pass, &limits, world.checkpoint);
    new_source(o);
    for (unsigned i = 0; i < MESSAGES; i++) {
        if ((world.row.open >> i & 1) != 0) {
            open[cursor.open_count++] = i;
        }
    }
    if (world.row.exists) {
        fanout_restore(&o->source, 0, cursor);
    }
}

static bool lose_lease(struct owner *o)
{
    if (!has_lease(o) || world.owners == bounds.owners) {
        return false;
    }
    /* Its cursor no longer matters, and neither does what it repeats to an HTTP subscriber. */
    o->write = (struct row){0};
    o->is_written = o->source.has_cursor = o->source.has_progressed = false;
    o->source.writing = FANOUT_UNCHANGED;
    o->pass.checkpoint = 0;
    if (!bounds.is_queue) {
        memset(o, 0, sizeof(*o));
    }
    add_owner();
    return true;
}

static bool close_layout(struct owner *o)
{
    return bounds.is_queue && has_lease(o) && world.layout++ == 0;
}

static bool pass_on(struct owner *o)
{
    uint64_t offset = o->pass.next;
    if (offset == bounds.messages) {
        return false;
    }
    if (matches(offset)) {
        (void)fanout_offer(&o->source, 0, message_at(offset));
    }
    fanout_pass_advance(&o->pass, offset + 1);
    return true;
}

static bool catch_up(struct owner *o)
{
    uint64_t offset = fanout_wanted(&o->source);
    if (offset != FANOUT_NONE && matches(offset)) {
        assert_true(fanout_load(&o->source, 0, message_at(offset)));
    } else if (offset != FANOUT_NONE) {
        fanout_skip(&o->source, offset, offset + 1);
    }
    return offset != FANOUT_NONE;
}

static bool send_at(struct owner *o, uint64_t now_ms)
{
    const struct fanout_item *items = NULL;
    uint32_t count = fanout_send(&o->source, now_ms, &items);
    for (uint32_t i = 0; i < count; i++) {
        require((expected() >> items[i].message.offset & 1) != 0, "an unmatched message is sent");
        o->batch[items[0].message.offset] |= (uint8_t)(1U << items[i].message.offset);
    }
    return count > 0;
}

static bool send_now(struct owner *o)
{
    return send_at(o, o->source.parked.clock_ms);
}

static bool send_late(struct owner *o)
{
    return fanout_due_ms(&o->source) != FANOUT_NONE &&
           (send_at(o, o->source.parked.clock_ms + LATE_MS) || fanout_needs_read(&o->source));
}

static bool write_at(struct owner *o, uint64_t now_ms)
{
    enum fanout_change change =
        has_lease(o) ? fanout_cursor_change(&o->source, now_ms) : FANOUT_UNCHANGED;
    if (change == FANOUT_PUT) {
        uint64_t open[FANOUT_OPEN_MAX];
        struct buf detail = {0};
        struct fanout_cursor cursor = fanout_cursor(&o->source, UINT32_MAX, open, &detail);
        o->write = (struct row){.exists = true, .offset = (uint8_t)cursor.offset};
        for (size_t i = 0; i < cursor.detail.size; i++) {
            o->write.detail[o->write.detail_size++] = cursor.detail.data[i];
        }
        buf_release(&detail);
        for (size_t i = 0; i < cursor.open_count; i++) {
            o->write.open |= (uint8_t)(1U << open[i]);
        }
    }
    return change != FANOUT_UNCHANGED;
}

static bool write_now(struct owner *o)
{
    return write_at(o, 0);
}

static bool write_late(struct owner *o)
{
    return write_at(o, LATE_MS);
}

/* The controllers store it, and in a later step their reply arrives. */
static bool advance_write(struct owner *o)
{
    if (o->source.writing == FANOUT_UNCHANGED) {
        return false;
    }
    if (o->is_written) {
        fanout_cursor_written(&o->source, 0);
    } else {
        world.row = o->write;
    }
    o->write = (struct row){0};
    o->is_written = !o->is_written;
    return true;
}

static bool checkpoint(struct owner *o)
{
    uint64_t offset = has_lease(o) ? fanout_checkpoint(&o->pass) : 0;
    bool moves = offset > world.checkpoint;
    world.checkpoint = (uint8_t)offset;
    return moves;
}

static void enqueue(unsigned offset)
{
    bool skips_closed = weir_mutant == MUTANT_NEWEST_LAYOUT_FIRST;
    for (unsigned layout = skips_closed ? world.layout : 0; layout <= world.layout; layout++) {
        if (offset < world.mark[layout] && weir_mutant != MUTANT_NO_MARKS) {
            return;
        }
    }
    require((world.settled >> offset & 1) == 0, "a message is in the queue twice");
    require(world.settled == (expected() & below(offset)), "a message has overtaken another");
    world.mark[world.layout] = (uint8_t)(offset + 1);
    world.settled |= (uint8_t)(1U << offset);
}

/* The next three are about the request that begins at `first`. */
static bool arrive(struct owner *o, unsigned first)
{
    for (unsigned i = 0; bounds.is_queue && i < MESSAGES; i++) {
        if ((o->batch[first] >> i & 1) != 0) {
            enqueue(i);
        }
    }
    o->applied |= (uint8_t)(1U << first);
    return bounds.is_queue;
}

static bool succeed(struct owner *o, unsigned first)
{
    if (bounds.is_queue && (o->applied >> first & 1) == 0) {
        return false;
    }
    world.settled |= bounds.is_queue ? 0 : o->batch[first];
    fanout_done(&o->source, o->source.parked.clock_ms, first,
                (uint32_t)__builtin_popcount(o->batch[first]), true);
    o->applied &= (uint8_t) ~(1U << first);
    o->batch[first] = o->unproven = 0;
    return true;
}

static bool refuse(struct owner *o, unsigned first)
{
    const struct fanout_failure failure = {.retry_ms = FANOUT_NONE, .keep_until_ms = UINT32_MAX};
    if (world.failures++ == bounds.failures) {
        return false;
    }
    if (!fanout_failed(&o->source, o->source.parked.clock_ms, first, failure)) {
        require((o->unproven >> first & 1) == 0, "a message is given up without a success");
        fanout_done(&o->source, o->source.parked.clock_ms, first, 1, false);
        world.settled |= o->batch[first];
    }
    o->unproven |= o->batch[first];
    o->batch[first] = 0;
    return true;
}

/* ---- the search ---- */

static void check_world(void)
{
    const struct owner *o = &world.owner[world.owners - 1];
    unsigned owed = expected() & ~(unsigned)world.settled;
    unsigned behind = world.row.exists ? below(world.row.offset) & ~(unsigned)world.row.open
                                       : below(world.checkpoint);
    require((owed & behind) == 0, "a crash would lose a message");
    bool is_busy = o->pass.next < bounds.messages || o->source.count > 0 ||
                   fanout_needs_read(&o->source) || fanout_due_ms(&o->source) < UINT32_MAX;
    require(owed == 0 || is_busy, "a message is owed, and nothing will send it");
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    return idmap_mix(hash + 1) ^ value;
}

static uint64_t mix_bytes(uint64_t hash, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i += sizeof(uint64_t)) {
        uint64_t word = 0;
        memcpy(&word, bytes + i, size - i < sizeof(word) ? size - i : sizeof(word));
        hash = mix(hash, word);
    }
    return hash;
}

/* By fields, because the core's structs have padding. */
static uint64_t fingerprint(void)
{
    const uint8_t *all = (const uint8_t *)&world;
    uint64_t hash = mix_bytes(0, all + sizeof(world.owner), sizeof(world) - sizeof(world.owner));
    for (const struct owner *o = world.owner; o < world.owner + world.owners; o++) {
        const struct fanout_source *s = &o->source;
        const size_t model = offsetof(struct owner, batch);
        const uint8_t fields[] = {(uint8_t)o->pass.next,
                                  (uint8_t)o->pass.checkpoint,
                                  (uint8_t)s->next,
                                  (uint8_t)(s->until > s->next ? s->until : 0),
                                  (uint8_t)s->parked.wanted,
                                  (uint8_t)s->parked.held.offset,

                                  s->parked.may_probe,
                                  s->parked.is_failing,
                                  s->writing,
                                  s->has_cursor,
                                  s->has_progressed && has_lease(o),
                                  (uint8_t)s->count};
        hash = mix_bytes(hash, fields, sizeof(fields));
        hash = mix_bytes(hash, (const uint8_t *)o + model, sizeof(*o) - model);
        for (const struct fanout_item *item = o->items; item < o->items + s->count; item++) {
            const uint8_t of_item[] = {(uint8_t)item->message.offset, item->is_sending,
                                       item->is_retry, item->is_kept, item->is_trial};
            hash = mix_bytes(hash, of_item, sizeof(of_item));
        }
        for (const struct span *span = o->spans; span < o->spans + s->parked.spans.count; span++) {
            const uint8_t of_span[] = {(uint8_t)span->from, (uint8_t)span->to, span->is_kept,
                                       span->due_ms <= s->parked.accepted_ms};
            hash = mix_bytes(hash, of_span, sizeof(of_span));
        }
    }
    return idmap_mix(hash) | 1;
}

static struct {
    uint64_t *seen;
    struct world *stack;
    size_t states, count, capacity;
} search;

static void visit(struct owner *o)
{
    if (o->source.pass != NULL && fanout_is_idle(&o->source)) {
        new_source(o); /* the shell forgets it */
    }
    uint64_t hash = fingerprint();
    size_t slot = (hash >> 1) % SEEN_SLOTS;
    for (; search.seen[slot] != 0; slot = (slot + 1) % SEEN_SLOTS) {
        if (search.seen[slot] == hash) {
            return;
        }
    }
    search.seen[slot] = hash;
    check_world();
    CHECK(++search.states < SEEN_SLOTS / 2);
    CHECK(ARRAY_ROOM(search.stack, search.count, search.capacity));
    memcpy(&search.stack[search.count++], &world, sizeof(world));
}

static void expand(const struct world *from, unsigned index)
{
    static bool (*const steps[])(struct owner *) = {
        lose_lease, close_layout, pass_on,    catch_up,      send_now,
        send_late,  write_now,    write_late, advance_write, checkpoint};
    static bool (*const replies[])(struct owner *, unsigned) = {arrive, succeed, refuse};
    struct owner *o = &world.owner[index];
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        memcpy(&world, from, sizeof(world));
        if (steps[i](o)) {
            visit(o);
        }
    }
    for (unsigned first = 0; first < MESSAGES; first++) {
        for (size_t i = 0; i < 3 && from->owner[index].batch[first] != 0; i++) {
            memcpy(&world, from, sizeof(world));
            if (replies[i](o, first)) {
                visit(o);
            }
        }
    }
}

/* Returns the number of states, and sets `violation`. */
static size_t explore(struct bounds with, int mutant)
{
    bounds = with;
    weir_mutant = mutant;
    violation = NULL;
    limits = (struct fanout_limits){with.open, with.open, with.open, 2, 2, with.spans, with.spans};
    memset(&world, 0, sizeof(world));
    memset(&search, 0, sizeof(search));
    search.seen = calloc(SEEN_SLOTS, sizeof(*search.seen));
    CHECK(search.seen != NULL);
    add_owner();
    visit(&world.owner[0]);
    while (search.count > 0 && violation == NULL) {
        struct world from;
        memcpy(&from, &search.stack[--search.count], sizeof(from));
        for (unsigned i = bounds.is_queue ? 0 : from.owners - 1U; i < from.owners; i++) {
            expand(&from, i);
        }
    }
    free(search.seen);
    free(search.stack);
    return search.states;
}

static const struct bounds queue = {true, .messages = 3, .owners = 2, .open = 2, .after = 15};
static const struct bounds narrow = {true, .messages = 3, .owners = 2, .open = 1, .after = 15};
static const struct bounds http =
    {.messages = 3, .owners = 2, .open = 2, .failures = 2, .spans = 3, .after = 15};

static struct bounds changing(struct bounds from, unsigned change)
{
    from.change = change;
    from.before = 5;
    from.after = 6;
    return from;
}

static void assert_holds(struct bounds with)
{
    size_t states = explore(with, 0);
    if (violation != NULL) {
        fail_msg("%s", violation);
    }
    assert_true(states > 1000);
    print_message("%zu states\n", states);
}

static void assert_noticed(struct bounds with, int mutant, const char *as)
{
    (void)explore(with, mutant);
    if (violation == NULL || strstr(violation, as) == NULL) {
        fail_msg("mutant %d: %s", mutant, violation == NULL ? "not noticed" : violation);
    }
}

/* With one span, it always has so many that it may give a message up. */
static const struct bounds crowded = {.messages = 3,
                                      .owners = 2,
                                      .open = 1,
                                      .failures = 2,
                                      .after = 15};

TEST(a_queue_gets_each_message_once_and_in_order)
{
    assert_holds(queue);
    assert_holds(narrow);
    assert_holds((struct bounds){true, .messages = 2, .owners = 3, .open = 1, .after = 15});
}

TEST(an_http_subscriber_gets_each_message_at_least_once)
{
    assert_holds(http);
    assert_holds(crowded);
}

TEST(a_filter_may_change_between_any_two_messages)
{
    for (unsigned change = 0; change <= narrow.messages; change++) {
        assert_holds(changing(narrow, change));
    }
    assert_holds(changing(http, 2));
}

TEST(each_missing_rule_is_noticed)
{
    assert_noticed(changing(narrow, 1), MUTANT_NEWEST_SUBSCRIPTION, "message");
    assert_noticed(narrow, MUTANT_TWO_SENDERS, "message");
    assert_noticed(queue, MUTANT_TWO_BATCHES, "overtaken");
    assert_noticed(queue, MUTANT_CHECKPOINT_BEFORE_CURSOR, "would lose");
    assert_noticed(http, MUTANT_CURSOR_WITHOUT_OPEN, "would lose");
    assert_noticed(http, MUTANT_CURSOR_DELETED_EARLY, "would lose");
    assert_noticed(crowded, MUTANT_GIVES_UP_WITHOUT_SUCCESS, "given up");
    assert_noticed(queue, MUTANT_NO_MARKS, "twice");
    assert_noticed(queue, MUTANT_NEWEST_LAYOUT_FIRST, "twice");
}
