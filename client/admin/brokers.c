/* Questions that the cached metadata or the brokers answer. */
#include "client/admin/admin.h"
#include "proto/schema/in_arena.h"

enum status broker_calls_make(struct broker_calls *all, size_t count)
{
    all->calls = arena_take(all->arena, (count + 1) * sizeof(*all->calls));
    return all->calls == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

enum status broker_calls_to_all(struct broker_calls *all, const struct cluster *cluster,
                                const ProtobufCMessage *body)
{
    const struct route *route = cluster_metadata(cluster);
    enum status status = broker_calls_make(all, route_broker_count(route));
    for (uint32_t i = 0; status == STATUS_OK && i < route_broker_count(route); i++) {
        const struct route_broker *broker = route_broker_at(route, i);
        if (broker->port != 0) { /* else it was removed */
            all->calls[all->count++] = (struct broker_call){.broker = broker->id, .body = body};
        }
    }
    return status;
}

static void fail(struct broker_call *call, enum status status, const char *text)
{
    call->state = BROKER_OVER;
    (void)error_set(&call->error, status, "broker-%u: %.200s", call->broker, text);
}

static void step(struct broker_calls *all);

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct broker_call *call = CONTAINER_OF(request, struct broker_call, request);
    struct broker_calls *all = call->all;
    call->state = BROKER_OVER;
    if (reply->status == STATUS_CANCELLED || reply->status == STATUS_UNCERTAIN) {
        fail(call, STATUS_UNAVAILABLE, "no reply");
    } else if (reply->status != STATUS_OK) {
        call->error = reply->error;
    } else if ((call->reply = protobuf_c_message_unpack(all->reply_type, IN_ARENA(all->arena),
                                                        reply->body.size, reply->body.data)) ==
               NULL) {
        fail(call, STATUS_INTERNAL, "its reply is malformed, or memory ran out");
    }
    all->is_enough = all->is_enough || (all->needs_one && call->reply != NULL);
    step(all);
}

static void try_sending(struct broker_calls *all, struct broker_call *call)
{
    struct cluster *cluster = all->job->client->cluster;
    uint32_t serial;
    struct session *session = cluster_broker(cluster, call->broker, &serial);
    const struct route_broker *row = route_broker(cluster_metadata(cluster), call->broker);
    const char *trouble = cluster_broker_trouble(cluster, call->broker);
    if (row == NULL || !row->alive) {
        fail(call, STATUS_UNAVAILABLE, "it is down");
    } else if (session != NULL) {
        call->all = all;
        call->state = BROKER_SENT;
        enum status status =
            session_call(session, all->method, (struct session_payload){.body = call->body}, 0,
                         &call->request, on_reply);
        if (status != STATUS_OK) {
            fail(call, status, status_text(status));
        }
    } else if (trouble[0] != '\0') {
        fail(call, STATUS_UNAVAILABLE, trouble);
    }
}

static void step(struct broker_calls *all)
{
    bool stops = all->is_enough || cluster_is_closing(all->job->client->cluster), is_over = true;
    for (size_t i = 0; i < all->count; i++) {
        struct broker_call *call = &all->calls[i];
        if (call->state == BROKER_UNSENT && stops) {
            fail(call, STATUS_UNAVAILABLE, "no connection in time");
        } else if (call->state == BROKER_UNSENT) {
            try_sending(all, call);
        } else if (call->state == BROKER_SENT && stops) {
            session_cancel(&call->request);
        }
        is_over = is_over && call->state == BROKER_OVER;
    }
    if (is_over) {
        cluster_unwatch(&all->job->watcher);
        admin_finish(all->job, STATUS_OK, "", NULL);
    }
}

static void on_change(struct cluster_watcher *watcher)
{
    step(CONTAINER_OF(watcher, struct admin_job, watcher)->question.data);
}

static void on_deadline(struct net_timer *timer)
{
    struct broker_calls *all = CONTAINER_OF(timer, struct admin_job, timer)->question.data;
    all->is_enough = true;
    step(all);
}

static void begin(struct admin_job *job, struct bytes none)
{
    (void)none;
    struct broker_calls *all = job->question.data;
    struct cluster *cluster = job->client->cluster;
    const struct route_stream *stream =
        all->stream == NULL ? NULL : route_stream_by_name(cluster_metadata(cluster), all->stream);
    struct error error = {.text = "out of memory"};
    enum status status =
        all->stream != NULL && stream == NULL
            ? error_set(&error, STATUS_NOT_FOUND, "there is no stream %s", all->stream)
            : all->prepare(all, cluster, stream, &error);
    if (status != STATUS_OK) {
        admin_finish(job, status, error.text, NULL);
        return;
    }
    all->job = job;
    job->watcher.changed = on_change;
    cluster_watch(cluster, &job->watcher);
    handle_timer(job->client, &job->timer, job->deadline_ms, on_deadline);
    step(all);
}

enum weir_status broker_calls_run(struct weir_client *client, struct broker_calls *all,
                                  uint32_t timeout_ms, struct weir_error *error)
{
    Weir__Empty body = WEIR__EMPTY__INIT;
    const struct admin_question question = {
        .body = &body.base, .stream = all->stream, .then = begin, .is_cached = true, .data = all};
    enum weir_status status = admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
    for (size_t i = 0; status == WEIR_OK && i < all->count; i++) {
        if (all->calls[i].error.status == STATUS_DENIED) {
            status = handle_error(error, STATUS_DENIED, "%s", all->calls[i].error.text);
        }
    }
    return status;
}
