/* Tests the filter of one source. The loop renews the leases and serves all other subscribers, so
 * slow tests run in libuv's pool, and only their own source waits. Each topic has one at a time, and
 * they take turns in slices. Some slots are kept for short ones, as of a plain filter and a large
 * message, and some of both kinds for other owners. */
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/clock.h"

enum {
    MATCHING_US_MAX = 100000, /* half a tick */
    SLOW_TESTS_MAX = 16,
    LONG_TESTS_MAX = 12,
    SPARED_TESTS = 3, /* of either limit, which one owner leaves to the others */
    SHORT_SLICES_MAX = 12,
    LONG_TOPIC_MS = 60000,
    QUICK_MESSAGE_BYTES = 64 * 1024, /* each source reads the message again */
};

/* It has copies of its inputs, since the lease may end meanwhile. */
struct slow_test {
    uv_work_t work;
    struct topics *topics;
    struct source *source; /* NULL: it is gone */
    struct list node;
    uint64_t topic, offset;
    uint32_t owner;
    char *policy;
    enum filter_scope scope;
    struct message message;
    struct filter_attribute attributes[MESSAGE_ATTRIBUTES_MAX];
    struct filter *filter;
    struct filter_run *run;
    enum status status; /* BUSY: it needs another slice */
    unsigned slices;
    bool is_long, matches;
    size_t record_size;
    uint8_t record[];
};

static enum filter_scope scope_of(const struct version *version)
{
    return version->filters_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES;
}

static enum status prepare(struct slow_test *test)
{
    struct error error;
    test->message.record = weir__topic_record__unpack(NULL, test->record_size, test->record);
    enum status status =
        test->message.record == NULL
            ? STATUS_NO_MEMORY
            : filter_compile(bytes_of_string(test->policy), test->scope, &test->filter, &error);
    if (status != STATUS_OK || test->filter == NULL) {
        test->matches = true;
        return status;
    }
    const struct filter_message fields = message_for_filter(&test->message, test->attributes);
    test->run = filter_run_new(test->filter, &fields);
    return test->run == NULL ? STATUS_NO_MEMORY : STATUS_BUSY;
}

/* On a thread of the pool. */
static void run_slow_test(uv_work_t *work)
{
    struct slow_test *test = CONTAINER_OF(work, struct slow_test, work);
    test->status = test->run == NULL ? prepare(test) : STATUS_BUSY;
    if (test->status == STATUS_BUSY && filter_run_continue(test->run, &test->matches)) {
        test->status = STATUS_OK;
    }
}

static bool expects_long_test(const struct source *source)
{
    return net_now_ms(topics_of(source)->loop) < source->subscription->topic->long_tests_ms;
}

struct slots {
    size_t all, own;
};

/* Counts a running test. True: that leaves the owner none of `max` slots. */
static bool fills(struct slots *slots, const struct slow_test *test, uint32_t owner, size_t max)
{
    slots->own += test->owner == owner;
    return ++slots->all == max || slots->own == max - SPARED_TESTS;
}

static bool has_long_slot(struct topics *topics, uint32_t owner)
{
    struct slots slots = {0};
    LIST_FOR_EACH (node, &topics->slow_tests) {
        const struct slow_test *test = CONTAINER_OF(node, struct slow_test, node);
        if (test->is_long && fills(&slots, test, owner, LONG_TESTS_MAX)) {
            return false;
        }
    }
    return true;
}

/* One that must end before the source can begin one; NULL: none. */
static const struct slow_test *test_ahead_of(const struct source *source)
{
    struct slots slots = {0}, long_slots = {0};
    uint32_t owner = source->subscription->owner;
    bool is_long = expects_long_test(source);
    LIST_FOR_EACH (node, &topics_of(source)->slow_tests) {
        const struct slow_test *test = CONTAINER_OF(node, struct slow_test, node);
        if (test->topic == source->subscription->topic->node.key ||
            fills(&slots, test, owner, SLOW_TESTS_MAX) ||
            (is_long && test->is_long && fills(&long_slots, test, owner, LONG_TESTS_MAX))) {
            return test;
        }
    }
    return NULL;
}

/* Each decodes its message on the loop, so only a few are woken. The sweep finds those left over. */
static void wake_waiting(struct topics *topics)
{
    size_t left = 2;
    LIST_FOR_EACH_SAFE (node, &topics->slow_waiting) {
        struct source *source = CONTAINER_OF(node, struct source, slow.node);
        if (test_ahead_of(source) == NULL) {
            list_remove(node);
            source_wake(source);
            if (--left == 0) {
                return;
            }
        }
    }
}

static void wait_for_slot(struct source *source)
{
    if (list_empty(&source->slow.node)) {
        list_push(&topics_of(source)->slow_waiting, &source->slow.node);
    }
}

/* After a slice. False: it has turned out long, and must begin again when there is a slot for that. */
static bool keep_slot(struct slow_test *test)
{
    if (++test->slices < SHORT_SLICES_MAX) {
        return true;
    }
    test->source->subscription->topic->long_tests_ms =
        net_now_ms(test->topics->loop) + LONG_TOPIC_MS;
    test->is_long = test->is_long || has_long_slot(test->topics, test->owner);
    return test->is_long;
}

/* Those that have waited come first. */
static void on_slow_test_done(uv_work_t *work, int result)
{
    struct slow_test *test = CONTAINER_OF(work, struct slow_test, work);
    struct source *source = test->source;
    if (source != NULL && result == 0 && test->status == STATUS_BUSY) {
        if (keep_slot(test)) {
            CHECK(uv_queue_work(work->loop, work, run_slow_test, on_slow_test_done) == 0);
            return;
        }
        wait_for_slot(source);
    }
    list_remove(&test->node);
    wake_waiting(test->topics);
    if (source != NULL && result == 0 && test->status == STATUS_OK) {
        source->slow.offset = test->offset;
        source->slow.state = test->matches ? SLOW_MATCHES : SLOW_DIFFERS;
        source_wake(source);
    }
    filter_run_free(test->run);
    filter_free(test->filter);
    weir__topic_record__free_unpacked(test->message.record, NULL);
    free(test->policy);
    free(test);
}

static enum status test_slowly(struct source *source, const struct version *version,
                               const struct message *message)
{
    struct topics *topics = topics_of(source);
    source->slow.offset = message->node.key;
    source->slow.state = SLOW_UNDECIDED;
    const struct slow_test *ahead = test_ahead_of(source);
    if (ahead != NULL) {
        if (ahead->source != source) {
            wait_for_slot(source);
        }
        return STATUS_BUSY;
    }
    char *policy = strdup(version_text(version, TEXT_FILTER_POLICY));
    struct slow_test *test =
        policy == NULL
            ? NULL
            : malloc(sizeof(*test) + weir__topic_record__get_packed_size(message->record));
    if (test == NULL) {
        free(policy);
        return STATUS_NO_MEMORY;
    }
    *test = (struct slow_test){.topics = topics,
                               .source = source,
                               .topic = source->subscription->topic->node.key,
                               .offset = message->node.key,
                               .owner = source->subscription->owner,
                               .policy = policy,
                               .scope = scope_of(version),
                               .is_long = expects_long_test(source)};
    test->record_size = weir__topic_record__pack(message->record, test->record);
    list_push(&topics->slow_tests, &test->node);
    CHECK(uv_queue_work(&topics->uv, &test->work, run_slow_test, on_slow_test_done) == 0);
    return STATUS_BUSY;
}

static enum status test_quickly(struct matcher *matcher, const struct version *version,
                                const struct message *message, bool *out_matches)
{
    if (version != matcher->version) {
        struct error error = {0};
        filter_free(matcher->filter);
        *matcher = (struct matcher){.version = version};
        enum status status =
            filter_compile(bytes_of_string(version_text(version, TEXT_FILTER_POLICY)),
                           scope_of(version), &matcher->filter, &error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    struct filter_attribute attributes[MESSAGE_ATTRIBUTES_MAX];
    const struct filter_message fields = message_for_filter(message, attributes);
    return filter_test_quickly(matcher->filter, &fields, out_matches);
}

enum status matcher_test(struct matcher *matcher, struct source *source,
                         const struct version *version, const struct message *message,
                         bool *out_matches)
{
    struct topics *topics = topics_of(source);
    bool is_slow = source->slow.state != SLOW_NONE && source->slow.offset == message->node.key;
    if (version_text(version, TEXT_FILTER_POLICY)[0] == '\0') {
        *out_matches = true;
        return STATUS_OK;
    }
    if (is_slow && source->slow.state != SLOW_UNDECIDED) {
        *out_matches = source->slow.state == SLOW_MATCHES;
        return STATUS_OK;
    }
    if (is_slow || message->bytes > QUICK_MESSAGE_BYTES || topics->matching_us >= MATCHING_US_MAX) {
        return test_slowly(source, version, message);
    }
    uint64_t began_us = clock_steady_us();
    enum status status = test_quickly(matcher, version, message, out_matches);
    topics->matching_us += clock_steady_us() - began_us;
    return status == STATUS_BUSY ? test_slowly(source, version, message) : status;
}

void matcher_forget(struct source *source)
{
    LIST_FOR_EACH (node, &topics_of(source)->slow_tests) {
        struct slow_test *test = CONTAINER_OF(node, struct slow_test, node);
        test->source = test->source == source ? NULL : test->source;
    }
    list_remove(&source->slow.node);
}
