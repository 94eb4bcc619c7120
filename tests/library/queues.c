/* Queues, by the blocking and the _async form of each call, and topics. */
#include <stdlib.h>

#include "tests/library/fixture.h"

static bool is_async;
static struct weir_queue_messages *held; /* by the last receive() */

static void on_queues(struct weir_queues *queues, const struct weir_error *error, void *context)
{
    weir_queues_free(queues);
    on_done(error, context);
}

static void on_messages(struct weir_queue_messages *messages, const struct weir_error *error,
                        void *context)
{
    held = messages;
    on_done(error, context);
}

static void on_results(struct weir_queue_results *results, const struct weir_error *error,
                       void *context)
{
    struct weir_error outcome = *error;
    outcome.status = results != NULL ? results->results[0].status : error->status;
    weir_queue_results_free(results);
    on_done(&outcome, context);
}

static void on_view(struct weir_queue_view *view, const struct weir_error *error, void *context)
{
    *(struct weir_queue_view **)context = view;
    on_done(error, NULL);
}

static void create(struct weir_queue_request request)
{
    request.action = WEIR_QUEUE_CREATE;
    OK(is_async ? awaited(weir_queue_admin_async(client, &request, 0, on_queues, NULL))
                : weir_queue_admin(client, &request, 0, NULL, &why));
}

/* One message, which stays hidden for an hour. */
static struct weir_queue_receipts receive(const char *queue, bool dead)
{
    const struct weir_queue_receive_options options = {
        .visibility_ms = 3600000, .wait_ms = WEIR_QUEUE_WAIT_MS_MAX, .dead = dead};
    weir_queue_messages_free(held);
    OK(is_async ? awaited(weir_queue_receive_async(client, queue, &options, 0, on_messages, NULL))
                : weir_queue_receive(client, queue, &options, 0, &held, &why));
    assert_int_equal(held->count, 1);
    return (struct weir_queue_receipts){queue, held->handles, 1, dead};
}

static void release(struct weir_queue_receipts receipts)
{
    OK(is_async ? awaited(weir_queue_release_async(client, &receipts, 0, on_results, NULL))
                : weir_queue_release(client, &receipts, 0, NULL, &why));
}

static struct weir_queue_counts counts_of(const char *queue)
{
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    OK(is_async ? awaited(weir_queue_inspect_async(client, queue, &query, 0, on_view, &view))
                : weir_queue_inspect(client, queue, &query, 0, &view, &why));
    struct weir_queue_counts counts = view->counts;
    assert_false(weir_queue_view_is_upper_bound(view) || weir_queue_view_is_estimate(view));
    weir_queue_view_free(view);
    return counts;
}

static void settle_a_message(const char *queue)
{
    const struct weir_queue_entry entry = {.body = "job", .body_size = 3};
    create((struct weir_queue_request){.name = queue});
    OK(weir_queue_send(client, queue, &entry, 1, 0, NULL, &why));
    release(receive(queue, false));
    struct weir_queue_receipts receipts = receive(queue, false);
    OK(is_async ? awaited(weir_queue_extend_async(client, &receipts, 1, 0, on_results, NULL))
                : weir_queue_extend(client, &receipts, 1, 0, NULL, &why));
    receipts = receive(queue, false);
    assert_int_equal(held->messages[0].receive_count, 3);
    assert_string_equal(weir_queue_trace_header(&held->messages[0]), "");
    assert_int_equal(counts_of(queue).in_flight, 1);
    OK(is_async ? awaited(weir_queue_delete_async(client, &receipts, 0, on_results, NULL))
                : weir_queue_delete(client, &receipts, 0, NULL, &why));
    OK(weir_queue_send(client, queue, &entry, 1, 0, NULL, &why));
    struct weir_queue_counts counts = counts_of(queue);
    assert_true(counts.visible == 1 && counts.in_flight == 0);
    OK(is_async ? awaited(weir_queue_purge_async(client, queue, 0, on_done, NULL))
                : weir_queue_purge(client, queue, 0, &why));
    assert_int_equal(counts_of(queue).visible, 0);
}

static void restore_a_dead_letter(const char *queue)
{
    assert_int_equal(weir_queue_kind_of(queue), WEIR_QUEUE_OVER_STREAM);
    create((struct weir_queue_request){
        .name = queue,
        .from = WEIR_TRIM_HORIZON,
        .settings = {.given = WEIR_QUEUE_SET_MAX_RECEIVES, .max_receives = 1}});
    release(receive(queue, false));
    (void)receive(queue, false);
    (void)receive(queue, false);
    struct weir_queue_receipts receipts = receive(queue, true);
    OK(is_async ? awaited(weir_queue_restore_async(client, &receipts, 0, on_results, NULL))
                : weir_queue_restore(client, &receipts, 0, NULL, &why));
    (void)receive(queue, false);
    assert_int_equal(held->messages[0].body[0], 'a');
}

CASE(blocking_and_async_calls_do_the_same)
{
    create_filled("queued");
    settle_a_message("blocking");
    restore_a_dead_letter("queued/blocking");
    is_async = true;
    settle_a_message("async");
    restore_a_dead_letter("queued/async");
}

struct handled {
    struct weir_queue_worker *worker;
    char bodies[4];
    size_t count;
};

static bool on_message(const struct weir_queue_message *message, void *context)
{
    struct handled *handled = context;
    handled->bodies[handled->count++ % 3] = (char)message->body[0];
    if (handled->count == 3) {
        weir_queue_worker_stop(handled->worker);
    }
    return true;
}

CASE(a_worker_gets_what_a_sender_added_in_order)
{
    struct weir_queue_sender *sender;
    struct handled handled = {0};
    const struct weir_queue_worker_options options = {.on_message = on_message,
                                                      .context = &handled};
    create((struct weir_queue_request){.name = "work.fifo"});
    OK(weir_queue_sender_open(client, "work.fifo", NULL, &sender, &why));
    for (const char *body = "abc"; *body != '\0'; body++) {
        const struct weir_queue_entry entry = {
            .body = body, .body_size = 1, .group = "g", .deduplication_id = body};
        OK(weir_queue_sender_add(sender, &entry, NULL, &why));
    }
    OK(weir_queue_sender_flush(sender, &why));
    weir_queue_sender_close(sender);
    OK(weir_queue_worker_open(client, "work.fifo", &options, &handled.worker, &why));
    OK(weir_queue_worker_run(handled.worker, &why));
    weir_queue_worker_close(handled.worker);
    assert_string_equal(handled.bodies, "abc");
}

CASE(topics_are_listed)
{
    struct weir_topics *topics;
    OK(weir_topic_admin(client, &(struct weir_topic_request){.action = WEIR_TOPIC_LIST}, 0, &topics,
                        &why));
    assert_int_equal(topics->count, 1);
    assert_string_equal(topics->topics[0].name, "news");
    weir_topics_free(topics);
}

CASE(a_publish_shows_in_the_history_and_the_space_of_its_topic)
{
    char *output;
    OK(weir_topic_call(
        client, "Publish",
        "{\"TopicArn\":\"arn:aws:sns:us-east-1:000000000000:news\",\"Message\":\"m\"}", 0, &output,
        &why));
    assert_non_null(strstr(output, "MessageId"));
    free(output);
    assert_int_equal(weir_topic_call(client, "Publish", "{", 0, NULL, &why), WEIR_INVALID);
    assert_int_equal(weir_topic_call(client, "", "", 0, NULL, &why), WEIR_INVALID);

    struct weir_message_history *history;
    OK(weir_message_history_get(
        client, &(struct weir_message_query){.name = "news", .is_topic = true}, 0, &history, &why));
    const double *last = &history->series[0].values[history->steps - 1];
    assert_true(last[0] > 0 || last[-1] > 0);
    weir_message_history_free(history);

    struct weir_space *space;
    size_t found = 0;
    OK(weir_space_get(client, true, 0, &space, &why));
    for (const struct weir_space_log *log = space->logs; log < space->logs + space->count; log++) {
        found += log->user_count == 1 && strcmp(log->users[0].name, "news") == 0;
    }
    assert_int_equal(found, 1);
    weir_space_free(space);
    assert_int_equal(weir_topic_trim(client, &(struct weir_trim){.stream = "news"}, 0, &why),
                     WEIR_NOT_FOUND);
}
