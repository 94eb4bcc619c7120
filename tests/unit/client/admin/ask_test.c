/* What a question to the active controller brings: a result for the callback, or an error. */
#include <weir/admin.h>
#include <weir/keys.h>

#include "tests/support/test.h"
#include "tests/unit/client/handle/scene.h"

enum { TIME_MS = 5000 };

static struct weir_stream_limits limits;
static size_t streams;
static struct weir_cluster *cluster;

static void got_limits(const struct weir_stream_limits *got, const struct weir_error *error,
                       void *context)
{
    limits = got == NULL ? (struct weir_stream_limits){0} : *got;
    done(error, context);
}

static void got_list(struct weir_stream_list *list, const struct weir_error *error, void *context)
{
    streams = list == NULL ? 0 : list->count;
    weir_stream_list_free(list);
    done(error, context);
}

static void got_cluster(struct weir_cluster *got, const struct weir_error *error, void *context)
{
    cluster = got;
    done(error, context);
}

TEST(the_callback_gets_the_result)
{
    begin(true);
    assert_int_equal(weir_stream_list_async(scene.fake.client, TIME_MS, got_list, NULL), WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_OK);
    assert_int_equal(streams, 1);
    end();
}

TEST(limits_that_were_set_come_back)
{
    begin(true);
    const struct weir_stream_limits wanted = {.write_bytes = 5, .read_calls = WEIR_NO_LIMIT};
    assert_int_equal(weir_stream_limits_set_async(scene.fake.client, "orders", &wanted, TIME_MS,
                                                  got_limits, NULL),
                     WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_OK);
    assert_memory_equal(&limits, &wanted, sizeof(wanted));
    end();
}

TEST(the_caller_may_sort_and_filter_the_brokers)
{
    begin(true);
    assert_int_equal(weir_cluster_status_async(scene.fake.client, TIME_MS, got_cluster, NULL),
                     WEIR_OK);
    wait_over();
    assert_true(weir_cluster_awaits_broker(cluster, 3));
    const struct weir_broker_status first = cluster->brokers[0];
    cluster->brokers[0] = cluster->brokers[2];
    cluster->brokers[2] = first;
    for (struct weir_cluster copy = *cluster; copy.broker_count > 0; copy.broker_count--) {
        for (uint32_t id = 0; id <= 4; id++) {
            assert_int_equal(weir_cluster_awaits_broker(&copy, id), id == 3);
        }
    }
    weir_cluster_free(cluster);
    end();
}

TEST(an_error_comes_without_a_result)
{
    begin(false);
    assert_int_equal(
        weir_stream_limits_get_async(scene.fake.client, "orders", TIME_MS, got_limits, NULL),
        WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_NOT_FOUND);
    end();
}

TEST(what_cannot_be_asked_is_refused_at_once)
{
    char long_name[200];
    begin(true);
    memset(long_name, 'x', sizeof(long_name) - 1);
    long_name[sizeof(long_name) - 1] = '\0';
    assert_int_equal(
        weir_stream_limits_get_async(scene.fake.client, "no/name", TIME_MS, got_limits, NULL),
        WEIR_INVALID);
    assert_int_equal(weir_key_enable_async(scene.fake.client, long_name, true, TIME_MS, NULL, NULL),
                     WEIR_INVALID);
    end();
}
