/* The counts that a checkpoint waits for. Between processes, only a lucky crash shows a missing one.
 * No thread sends them here, so they stay in the static runtime. */
#include "apps/topics/server/internal.h"
#include "apps/worker/internal.h"
#include "lib/flow/totals.h"
#include "tests/support/test.h"

enum { SUBSCRIPTIONS = 20000 };

static uint64_t now_ms = 1000;

uint64_t __wrap_net_now_ms(const struct net_loop *loop);
uint64_t __wrap_net_now_ms(const struct net_loop *loop)
{
    (void)loop;
    return now_ms;
}

static void open_outbox(struct count_outbox *box)
{
    (void)pthread_mutex_init(&box->lock, NULL);
    (void)pthread_cond_init(&box->has_work, NULL);
    list_init(&box->urgent);
    list_init(&box->others);
}

TEST(a_ticket_covers_more_flows_than_one_call_takes)
{
    static struct worker_runtime runtime;
    open_outbox(&runtime.counts);
    for (uint64_t owner = 1; owner <= SUBSCRIPTIONS; owner++) {
        Weir__FlowIncrement increment = increment_of(owner);
        increment.delivered = 1;
        assert_int_equal(worker_count(&runtime.process, &increment), 0);
    }
    assert_int_equal(worker_counts_flush(&runtime.process), SUBSCRIPTIONS);
}

TEST(a_ticket_covers_what_a_very_large_topic_has_filtered)
{
    static struct worker_runtime runtime;
    static struct subscription subscriptions[SUBSCRIPTIONS];
    static struct version version;
    static struct topics topics = {.options.process = &runtime.process, .revision = 1};
    static struct slice slice = {.topics = &topics};
    static struct topic topic = {.slice = &slice, .is_loaded = true};
    open_outbox(&runtime.counts);
    list_init(&topics.filterings);
    list_init(&topic.undecided);
    for (uint64_t i = 0; i < SUBSCRIPTIONS; i++) {
        subscriptions[i] =
            (struct subscription){.node.key = i, .topic = &topic, .versions = &version};
        put_u64(subscriptions[i].id, i);
        idmap_insert(&topic.subscriptions, &subscriptions[i].node);
    }
    Weir__TopicRecord record = {.kind = WEIR__TOPIC_RECORD__KIND__MESSAGE, .revision = 1};
    struct message message = {.topic = &topic, .record = &record};
    const struct pass pass = {.slice = &slice, .message = &message};
    counts_add_filtered(&pass);
    uint64_t due_ms = counts_due_ms(&pass);
    assert_true(due_ms <= now_ms + 5000);
    now_ms = due_ms;
    assert_int_equal(counts_ticket(&pass), FLOW_BUCKETS);
}

/* All are in one bucket, and have a version from revision 1 on. */
TEST(a_very_large_topic_visits_those_that_have_matched_or_changed_and_splits_their_exceptions)
{
    enum { MATCHES = FLOW_EXCEPTIONS_MAX - 1, CHANGED = MATCHES, UNSEEN = MATCHES + 1 };
    static struct worker_runtime runtime;
    static struct subscription subscriptions[SUBSCRIPTIONS];
    static struct match matches[MATCHES];
    static struct version first = {.since = 1}, late = {.since = 7};
    static struct topics topics = {.options.process = &runtime.process, .revision = 7};
    static struct slice slice = {.topics = &topics, .count = 64};
    static struct topic topic = {.slice = &slice, .is_loaded = true};
    open_outbox(&runtime.counts);
    list_init(&topics.filterings);
    list_init(&topic.undecided);
    for (uint64_t i = 0; i < SUBSCRIPTIONS; i++) {
        bool is_late = i == CHANGED || i == UNSEEN; /* a visit would make either an exception */
        subscriptions[i] = (struct subscription){
            .node.key = i, .topic = &topic, .versions = is_late ? &late : &first};
        put_u64(subscriptions[i].id + 1, i);
        idmap_insert(&topic.subscriptions, &subscriptions[i].node);
    }
    for (size_t i = 0; i < MATCHES; i++) {
        matches[i].subscription = &subscriptions[i];
    }
    counts_note_change(&subscriptions[CHANGED], late.since);
    counts_note_change(&subscriptions[0], late.since);
    Weir__TopicRecord record = {.kind = WEIR__TOPIC_RECORD__KIND__MESSAGE, .revision = 5};
    struct message message = {.topic = &topic, .record = &record};
    struct pass pass = {.slice = &slice, .message = &message, .matches = matches};
    /* With the changed one, the exceptions first fill one increment, and then need a second. */
    for (size_t more = 0; more < 2; more++) {
        uint64_t before = runtime.counts.tickets;
        pass.match_count = MATCHES - 1 + more;
        counts_add_filtered(&pass);
        counts_flush(&topic);
        assert_int_equal(worker_counts_flush(&runtime.process) - before,
                         FLOW_BUCKETS / slice.count + more);
    }
}
