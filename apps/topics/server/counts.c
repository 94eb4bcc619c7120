/* Counts what becomes of each subscription's messages.
 *
 * Matching never visits the subscriptions that filter a message out. So a topic counts such messages,
 * each subscription counts those of them that it has matched, and the difference is taken now and then.
 * For a large topic the controllers take it, from one count for each bucket of subscriptions. Then only
 * those are visited that have matched or changed. */
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/array.h"
#include "base/billing.h"
#include "base/minmax.h"
#include "lib/flow/totals.h"
#include "proto/schema/message_size.h"

/* With many subscriptions it is rarer, so that it takes a twentieth of what the worker can send. */
enum { FILTERED_EVERY_MS = 250, FILTERED_MS_PER_SUBSCRIPTION = 10 };

enum { SMALL_TOPIC_SUBSCRIPTIONS = 100 };  /* up to here, it is also taken for each checkpoint */
enum { LARGE_TOPIC_SUBSCRIPTIONS = 1000 }; /* above this, it counts by bucket */
enum { AWAITED_PAUSE_MS = 5000 };          /* the longest, since checkpoints wait for it */
enum { STORED_POLL_MS = 10 };
enum { RECENT_CHANGES_MAX = 4096 }; /* of a large topic, in a slice */
enum { FEW_ONE_IN = 4 };            /* fewer of its subscriptions are visited by their keys */

struct filtering {
    struct list node; /* topics.filterings */
    struct topic *topic;
    uint64_t due_ms;
    uint64_t known_revision; /* the topic has all versions up to it; 0: unknown */
    struct revision_run {
        uint64_t revision, messages;
    } * runs; /* by revision */
    size_t run_count, run_capacity;
    uint64_t *matched; /* the keys of the subscriptions that have matched any */
    size_t matched_count, matched_capacity;
};

struct visits {
    struct visit {
        uint32_t rank;
        struct subscription *subscription;
    } * items;
    size_t count, capacity;
};

/* `delivered` is the message of an OUTCOME_DELIVERED, for the topic's usage. */
static void count_message(struct subscription *subscription, enum flow_outcome outcome,
                          uint64_t count, const char *reason, const Weir__TopicRecord *delivered)
{
    Weir__FlowIncrement increment = increment_of(subscription->topic->node.key);
    increment.subscription = (ProtobufCBinaryData){SUBSCRIPTION_ID_BYTES, subscription->id};
    increment_add(&increment, outcome, count, reason);
    if (subscription->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP ||
        subscription->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS) {
        increment.destination = WEIR__FLOW_INCREMENT__DESTINATION__HTTP;
    }
    if (delivered != NULL) {
        increment.delivered_bytes =
            message_size(delivered->message.len, delivered->attributes, delivered->n_attributes);
        increment.notifications = billed_steps(increment.delivered_bytes, BILLED_MESSAGE_BYTES);
    }
    (void)worker_count(subscription->topic->slice->topics->options.process, &increment);
}

static void count_for(struct subscription *subscription, enum flow_outcome outcome, uint64_t count,
                      const char *reason)
{
    count_message(subscription, outcome, count, reason, NULL);
}

void counts_add(const struct send *send, uint32_t index, enum flow_outcome outcome,
                const char *reason)
{
    const Weir__TopicRecord *record = send->entries[index].message->record;
    if (record->kind == WEIR__TOPIC_RECORD__KIND__MESSAGE) {
        count_message(send->source->subscription, outcome, 1, reason,
                      outcome == OUTCOME_DELIVERED ? record : NULL);
    }
}

void counts_add_gap(struct subscription *subscription, const char *reason)
{
    count_for(subscription, OUTCOME_GIVEN_UP, 1, reason);
}

/* NULL: out of memory. */
static struct filtering *filtering_of(struct topic *topic)
{
    struct topics *topics = topic->slice->topics;
    if (topic->filtering == NULL &&
        (topic->filtering = malloc(sizeof(*topic->filtering))) != NULL) {
        uint64_t pause_ms =
            FILTERED_EVERY_MS + topic->subscriptions.count * FILTERED_MS_PER_SUBSCRIPTION;
        pause_ms = min_u64(pause_ms, AWAITED_PAUSE_MS);
        *topic->filtering =
            (struct filtering){.topic = topic, .due_ms = net_now_ms(topics->loop) + pause_ms};
        list_push(&topics->filterings, &topic->filtering->node);
    }
    return topic->filtering;
}

static void note_match(struct subscription *subscription)
{
    struct filtering *f = subscription->topic->filtering;
    if (subscription->matched++ == 0) {
        bool has_room = ARRAY_ROOM(f->matched, f->matched_count, f->matched_capacity);
        CHECK(has_room); /* a restart loses nothing */
        f->matched[f->matched_count++] = subscription->node.key;
    }
}

/* Leaves the message to the sources that count for themselves. Returns how many were not offered it. */
static size_t leave_to_undecided(const struct pass *pass)
{
    const struct message *message = pass->message;
    size_t count = 0;
    LIST_FOR_EACH_SAFE (node, &message->topic->undecided) {
        struct source *source = CONTAINER_OF(node, struct source, undecided.node);
        if (source->log != &pass->own || counts_settle_undecided(source) == FANOUT_NONE ||
            source->core.until > message->node.key) {
            continue;
        }
        const struct version *version =
            subscription_at(source->subscription, message->record->revision);
        if (version != NULL && !version->is_pending) {
            source->undecided.unread++;
            note_match(source->subscription);
            count++;
        }
    }
    return count;
}

void counts_add_filtered(const struct pass *pass)
{
    const Weir__TopicRecord *record = pass->message->record;
    struct topic *topic = pass->message->topic;
    if (record->kind != WEIR__TOPIC_RECORD__KIND__MESSAGE ||
        pass->match_count >= topic->subscriptions.count) {
        return;
    }
    struct filtering *f = filtering_of(topic);
    if (f == NULL || !ARRAY_ROOM(f->runs, f->run_count, f->run_capacity)) {
        return;
    }
    if (topic->is_loaded) {
        f->known_revision = topic->slice->topics->revision;
    }
    /* Brokers differ in their revisions for a moment, so it may be a run before the last. */
    size_t at = f->run_count;
    while (at > 0 && f->runs[at - 1].revision > record->revision) {
        at--;
    }
    if (at == 0 || f->runs[at - 1].revision != record->revision) {
        memmove(&f->runs[at + 1], &f->runs[at], (f->run_count++ - at) * sizeof(*f->runs));
        f->runs[at++] = (struct revision_run){.revision = record->revision};
    }
    f->runs[at - 1].messages++;
    for (size_t i = 0; i < pass->match_count; i++) {
        note_match(pass->matches[i].subscription);
    }
    size_t others = pass->match_count + leave_to_undecided(pass);
    TALLY(pass->message, FILTERED, max_u64(topic->receivers, others) - others);
}

/* Once each run includes the messages of those before it. */
static uint64_t messages_before(const struct filtering *f, uint64_t revision)
{
    ARRAY_SEARCH(size_t, at, f->run_count, f->runs[at].revision < revision);
    return at == 0 ? 0 : f->runs[at - 1].messages;
}

static uint64_t filtered_by(const struct filtering *f, const struct subscription *subscription)
{
    uint64_t messages = 0;
    for (const struct version *v = subscription->versions; v != NULL; v = v->older) {
        if (!v->is_pending) {
            messages += messages_before(f, v->until == 0 ? UINT64_MAX : v->until) -
                        messages_before(f, v->since);
        }
    }
    return messages - min_u64(messages, subscription->matched);
}

/* What an increment for its bucket adds to it, without an exception. */
static uint64_t share_of(const struct filtering *f, const struct subscription *subscription)
{
    const struct version *version = subscription_at(subscription, f->known_revision);
    return version == NULL || version->is_pending ? 0 : messages_before(f, UINT64_MAX);
}

/* What its bucket's count does not give it. */
static void count_singly(const struct filtering *f, struct subscription *subscription,
                         uint64_t share)
{
    uint64_t filtered = filtered_by(f, subscription);
    if (filtered > share) {
        count_for(subscription, OUTCOME_FILTERED, filtered - share, NULL);
    }
    subscription->matched = 0;
}

/* ---- large topics ---- */

static bool is_large(const struct topic *topic)
{
    return topic->subscriptions.count > LARGE_TOPIC_SUBSCRIPTIONS;
}

void counts_note_change(struct subscription *subscription, uint64_t revision)
{
    struct topic *topic = subscription->topic;
    if (topic->recent.count == RECENT_CHANGES_MAX) {
        topic->recent.count /= 2;
        for (size_t i = 0; i < topic->recent.count; i++) {
            topic->recent.after = max_u64(topic->recent.after, topic->recent.items[i].revision);
            topic->recent.items[i] = topic->recent.items[topic->recent.count + i];
        }
    }
    if (topic->is_loaded && is_large(topic) &&
        ARRAY_ROOM(topic->recent.items, topic->recent.count, topic->recent.capacity)) {
        topic->recent.items[topic->recent.count++] =
            (struct recent_change){subscription->node.key, revision};
    } else {
        topic->recent.after = max_u64(topic->recent.after, revision);
    }
}

/* `node` may be NULL. */
static void add_visit(struct visits *visits, struct idmap_node *node)
{
    if (node != NULL) {
        struct subscription *subscription = CONTAINER_OF(node, struct subscription, node);
        bool has_room = ARRAY_ROOM(visits->items, visits->count, visits->capacity);
        CHECK(has_room); /* a restart loses nothing */
        visits->items[visits->count++] =
            (struct visit){subscription_rank(subscription), subscription};
    }
}

/* True: they are only a few, and each of the others has filtered exactly its share. */
static bool choose_visits(const struct filtering *f, struct visits *out)
{
    const struct topic *topic = f->topic;
    uint64_t oldest = f->run_count > 0 ? f->runs[0].revision : 0;
    if (oldest < topic->recent.after || oldest > f->known_revision ||
        f->matched_count > topic->subscriptions.count / FEW_ONE_IN) {
        IDMAP_FOR_EACH (node, &topic->subscriptions) {
            add_visit(out, node);
        }
        return false;
    }
    for (size_t i = 0; i < f->matched_count; i++) {
        add_visit(out, idmap_find(&topic->subscriptions, f->matched[i]));
    }
    for (size_t i = 0; i < topic->recent.count; i++) {
        const struct recent_change *change = &topic->recent.items[i];
        struct idmap_node *node =
            change->revision > oldest ? idmap_find(&topic->subscriptions, change->key) : NULL;
        add_visit(out, node);
    }
    return true;
}

static int by_visit(const void *a, const void *b)
{
    const struct visit *x = a, *y = b;
    return x->rank != y->rank
               ? (x->rank > y->rank) - (x->rank < y->rank)
               : memcmp(x->subscription->id, y->subscription->id, SUBSCRIPTION_ID_BYTES);
}

/* By rank, each once. */
static void order_visits(struct visits *visits)
{
    size_t kept = 0;
    array_sort(visits->items, visits->count, sizeof(*visits->items), by_visit);
    for (size_t i = 0; i < visits->count; i++) {
        if (kept == 0 || visits->items[kept - 1].subscription != visits->items[i].subscription) {
            visits->items[kept++] = visits->items[i];
        }
    }
    visits->count = kept;
}

/* Whether a count for their bucket changes fewer rows than one for each. */
static bool gains_by_bucket(const struct filtering *f, const struct visit *visits, size_t count)
{
    size_t filtering = 0, exceptions = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t filtered = filtered_by(f, visits[i].subscription);
        filtering += filtered > 0;
        exceptions += filtered < share_of(f, visits[i].subscription);
    }
    return 1 + exceptions < filtering;
}

/* A further increment for the bucket has only exceptions. */
static void send_for_bucket(struct topic *topic, Weir__FlowIncrement *increment)
{
    struct worker_process *process = topic->slice->topics->options.process;
    if (!worker_counts_are_refused(process)) { /* or counting has not begun */
        topic->buckets_ticket =
            max_u64(topic->buckets_ticket, worker_count_as(process, increment, COUNT_URGENT));
    }
    increment->filtered = increment->exceptions.len = 0;
}

static void count_bucket(const struct filtering *f, uint32_t bucket, const struct visit *visits,
                         size_t count)
{
    uint8_t exceptions[(FLOW_EXCEPTIONS_MAX - 1) * FLOW_EXCEPTION_BYTES];
    Weir__FlowIncrement increment = increment_of(f->topic->node.key);
    increment.filtered = messages_before(f, UINT64_MAX);
    increment.revision = f->known_revision;
    increment.bucket = bucket;
    increment.exceptions.data = exceptions;
    for (size_t i = 0; i < count; i++) {
        const struct subscription *subscription = visits[i].subscription;
        uint64_t filtered = filtered_by(f, subscription), share = share_of(f, subscription);
        if (filtered < share) {
            memcpy(exceptions + increment.exceptions.len, subscription->id, SUBSCRIPTION_ID_BYTES);
            put_u64(exceptions + increment.exceptions.len + SUBSCRIPTION_ID_BYTES,
                    share - filtered);
            increment.exceptions.len += FLOW_EXCEPTION_BYTES;
        }
        if (increment.exceptions.len == sizeof(exceptions)) {
            send_for_bucket(f->topic, &increment);
        }
    }
    send_for_bucket(f->topic, &increment);
}

/* A slice has whole buckets. */
static void count_large(const struct filtering *f)
{
    const struct slice *slice = f->topic->slice;
    struct visits all = {0};
    bool are_few = choose_visits(f, &all);
    order_visits(&all);
    for (size_t bucket = 0, from = 0, to = 0; bucket < FLOW_BUCKETS; bucket++, from = to) {
        while (to < all.count && all.items[to].subscription->id[0] == bucket) {
            to++;
        }
        const struct visit *visits = to > from ? &all.items[from] : NULL;
        bool is_counted = are_few ? bucket * slice->count / FLOW_BUCKETS == slice->index
                                  : gains_by_bucket(f, visits, to - from);
        if (is_counted) {
            count_bucket(f, (uint32_t)bucket, visits, to - from);
        }
        for (size_t i = from; i < to; i++) {
            struct subscription *subscription = all.items[i].subscription;
            count_singly(f, subscription, is_counted ? share_of(f, subscription) : 0);
        }
    }
    free(all.items);
}

/* ---- when they are taken ---- */

void counts_flush(struct topic *topic)
{
    struct filtering *f = topic->filtering;
    if (f == NULL) {
        return;
    }
    for (size_t i = 1; i < f->run_count; i++) {
        f->runs[i].messages += f->runs[i - 1].messages;
    }
    if (is_large(topic) && f->known_revision != 0) {
        count_large(f);
    } else {
        IDMAP_FOR_EACH (node, &topic->subscriptions) {
            count_singly(f, CONTAINER_OF(node, struct subscription, node), 0);
        }
    }
    topic->filtering = NULL;
    list_remove(&f->node);
    free(f->runs);
    free(f->matched);
    free(f);
}

/* For each bucket the controllers read all changes after `known_revision`, and an import makes many. */
static void flush_as_of_now(struct filtering *f)
{
    if (f->topic->is_loaded) {
        f->known_revision = f->topic->slice->topics->revision;
    }
    counts_flush(f->topic);
}

void counts_tick(struct topics *topics)
{
    LIST_FOR_EACH_SAFE (node, &topics->filterings) {
        struct filtering *f = CONTAINER_OF(node, struct filtering, node);
        if (net_now_ms(topics->loop) >= f->due_ms &&
            worker_count_wait(topics->options.process, f->topic->buckets_ticket, 0)) {
            flush_as_of_now(f);
        }
    }
}

static bool is_small(const struct topic *topic)
{
    return topic->subscriptions.count <= SMALL_TOPIC_SUBSCRIPTIONS;
}

uint64_t counts_due_ms(const struct pass *pass)
{
    struct topics *topics = pass->slice->topics;
    uint64_t due_ms = 0, latest_ms = net_now_ms(topics->loop) + AWAITED_PAUSE_MS;
    LIST_FOR_EACH (node, &topics->filterings) {
        struct filtering *f = CONTAINER_OF(node, struct filtering, node);
        if (f->topic->slice == pass->slice) {
            f->due_ms = is_small(f->topic) ? 0 : min_u64(f->due_ms, latest_ms);
            due_ms = max_u64(due_ms, f->due_ms);
        }
    }
    return due_ms;
}

uint64_t counts_ticket(const struct pass *pass)
{
    struct topics *topics = pass->slice->topics;
    LIST_FOR_EACH_SAFE (node, &topics->filterings) {
        struct filtering *f = CONTAINER_OF(node, struct filtering, node);
        if (f->topic->slice == pass->slice &&
            (pass->own.core.is_closing || net_now_ms(topics->loop) >= f->due_ms)) {
            flush_as_of_now(f);
        }
    }
    return worker_counts_flush(topics->options.process);
}

static void on_counts_timer(struct net_timer *timer)
{
    pass_wake(CONTAINER_OF(timer, struct pass, counts_timer));
}

bool counts_are_stored(struct pass *pass, uint64_t ticket)
{
    struct topics *topics = pass->slice->topics;
    bool are_stored = worker_count_wait(topics->options.process, ticket, 0);
    if (!are_stored) {
        topics_timer(topics, &pass->counts_timer, net_now_ms(topics->loop) + STORED_POLL_MS,
                     on_counts_timer);
    }
    return are_stored;
}

/* ---- slow filters, which the pass leaves to the catch-up ---- */

static void count_mismatches(struct source *source, uint64_t count)
{
    count_for(source->subscription, OUTCOME_FILTERED, count, NULL);
    tally_add_to(source->subscription->topic, WEIR__MESSAGE_METRIC__TOPIC_FILTERED, count);
}

void counts_defer(struct source *source, uint64_t from)
{
    if (list_empty(&source->undecided.node)) {
        list_push(&source->subscription->topic->undecided, &source->undecided.node);
        source->undecided.from = from;
        source->core.has_progressed = true; /* its cursor is to be written again */
    }
}

uint64_t counts_settle_undecided(struct source *source)
{
    if (list_empty(&source->undecided.node)) {
        return FANOUT_NONE;
    }
    if (source->core.next < source->core.until) {
        return max_u64(source->undecided.from, source->core.next);
    }
    count_mismatches(source, source->undecided.unread);
    source->undecided.unread = 0;
    list_remove(&source->undecided.node);
    return FANOUT_NONE;
}

void counts_add_mismatch(struct source *source, const struct message *message)
{
    if (counts_settle_undecided(source) == message->node.key) {
        count_mismatches(source, 1);
    }
}
