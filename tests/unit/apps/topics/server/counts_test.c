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
