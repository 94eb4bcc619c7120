#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/random.h"
#include "base/stream_name.h"
#include "client/admin/admin.h"
#include "proto/schema/in_arena.h"

uint32_t admin_left_ms(const struct admin_job *job)
{
    uint64_t now = clock_steady_ms();
    return job->deadline_ms > now ? (uint32_t)(job->deadline_ms - now) : 1;
}

static void job_free(struct admin_job *job)
{
    protobuf_c_message_free_unpacked(job->question.body, NULL);
    free(job);
}

void admin_finish(struct admin_job *job, enum status status, const char *text, void *result)
{
    const struct admin_question *question = &job->question;
    const struct admin_way *way = &job->way;
    struct weir_error error;
    (void)handle_error(&error, status, "%s", status == STATUS_OK ? "" : text);
    net_timer_stop(job->client->loop, &job->timer);
    if (way->waits) {
        waiter_wake(job->waiter, result, &error);
    } else if (question->give != NULL) {
        question->give(way->callback, result, &error, way->context);
    } else {
        ((weir_done_fn *)way->callback)(&error, way->context);
    }
    job_free(job);
}

static void answered(struct cluster_call *call, const struct cluster_reply *reply)
{
    struct admin_job *job = CONTAINER_OF(call, struct admin_job, call);
    const struct admin_question *question = &job->question;
    if (reply->status != STATUS_OK) {
        admin_finish(job, reply->status, reply->text, NULL);
    } else if (question->then != NULL) {
        question->then(job, reply->body);
    } else {
        void *result = question->take == NULL ? NULL : question->take(reply->body);
        bool good = question->take == NULL || result != NULL;
        admin_finish(job, good ? STATUS_OK : STATUS_INTERNAL,
                     "the controller's answer is malformed, or memory ran out", result);
    }
}

static void call(struct admin_job *job, enum rpc_method method, const ProtobufCMessage *body,
                 bool changes,
                 void (*done)(struct cluster_call *call, const struct cluster_reply *reply))
{
    enum status status = cluster_call(job->client->cluster, &job->call, method, body, changes,
                                      admin_left_ms(job), done);
    if (status != STATUS_OK) {
        admin_finish(job, status, status_text(status), NULL);
    }
}

static void on_cache_changed(struct cluster_watcher *watcher)
{
    struct admin_job *job = CONTAINER_OF(watcher, struct admin_job, watcher);
    const struct cluster *cluster = job->client->cluster;
    const char *rejection = cluster_rejection(cluster);
    if (!cluster_is_closing(cluster) && rejection == NULL &&
        route_version(cluster_metadata(cluster)) == 0) {
        return;
    }
    cluster_unwatch(watcher);
    net_timer_stop(job->client->loop, &job->timer);
    if (cluster_is_closing(cluster)) {
        admin_finish(job, STATUS_CLOSING, "the client is being closed", NULL);
    } else if (rejection != NULL) {
        admin_finish(job, STATUS_DENIED, rejection, NULL);
    } else {
        job->question.then(job, (struct bytes){0});
    }
}

static void on_cache_late(struct net_timer *timer)
{
    struct admin_job *job = CONTAINER_OF(timer, struct admin_job, timer);
    char text[ERROR_TEXT_BYTES];
    const char *trouble = cluster_trouble(job->client->cluster);
    (void)snprintf(text, sizeof(text), "%s",
                   trouble[0] != '\0' ? trouble : "no controller answered in time");
    (void)cluster_why_no_controller(job->client->cluster, text);
    cluster_unwatch(&job->watcher);
    admin_finish(job, STATUS_UNAVAILABLE, text, NULL);
}

static void ask(struct net_mail *mail)
{
    struct admin_job *job = CONTAINER_OF(mail, struct admin_job, mail);
    if (job->question.is_cached) {
        job->watcher.changed = on_cache_changed;
        cluster_watch(job->client->cluster, &job->watcher);
        handle_timer(job->client, &job->timer, job->deadline_ms, on_cache_late);
        on_cache_changed(&job->watcher);
        return;
    }
    call(job, job->question.method, job->question.body, job->question.changes, answered);
}

/* ---- asking ---- */

/* NULL: out of memory. */
static ProtobufCMessage *copy_with_request_id(ProtobufCMessage *body, const uint8_t *given)
{
    uint8_t request[REQUEST_ID_BYTES];
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(body->descriptor, "request");
    if (field != NULL) {
        if (given != NULL) {
            memcpy(request, given, sizeof(request));
        } else {
            random_fill(request, sizeof(request));
        }
        const ProtobufCBinaryData id = {.data = request, .len = sizeof(request)};
        memcpy((char *)body + field->offset, &id, sizeof(id));
    }
    size_t size = protobuf_c_message_get_packed_size(body);
    uint8_t *packed = malloc(size + 1);
    ProtobufCMessage *copy = NULL;
    if (packed != NULL) {
        (void)protobuf_c_message_pack(body, packed);
        copy = protobuf_c_message_unpack(body->descriptor, NULL, size, packed);
        free(packed);
    }
    return copy;
}

NODISCARD static enum status job_new(struct weir_client *client,
                                     const struct admin_question *question,
                                     const struct admin_way *way, struct admin_job **out,
                                     struct error *error)
{
    /* Operators inspect and recover ledgers and the streams of topics. */
    enum status status = question->stream == NULL || stream_is_hidden(question->stream)
                             ? STATUS_OK
                             : check_stream_name(question->stream, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct admin_job *job = calloc(1, sizeof(*job));
    ProtobufCMessage *body = copy_with_request_id(question->body, question->request);
    if (job == NULL || body == NULL) {
        protobuf_c_message_free_unpacked(body, NULL);
        free(job);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    job->mail.run = ask;
    job->client = client;
    job->question = *question;
    job->question.body = body;
    job->way = *way;
    job->deadline_ms = clock_steady_ms() + handle_timeout(way->timeout_ms);
    list_init(&job->watcher.node);
    (void)snprintf(job->stream, sizeof(job->stream), "%s",
                   question->stream == NULL ? "" : question->stream);
    *out = job;
    return STATUS_OK;
}

enum weir_status admin_ask(struct weir_client *client, const struct admin_question *question,
                           const struct admin_way *way)
{
    enum weir_status may = way->waits || handle_is_inherited(client)
                               ? handle_check_blocking(client, way->error)
                               : WEIR_OK;
    if (may != WEIR_OK) {
        return may;
    }
    struct admin_job *job = NULL;
    struct error why = {0};
    struct waiter waiter;
    enum status begun = job_new(client, question, way, &job, &why);
    if (way->waits) {
        waiter_init(&waiter);
    }
    if (begun == STATUS_OK) {
        job->waiter = &waiter;
        net_mailbox_send(client->mailbox, &job->mail);
    }
    if (!way->waits) {
        return public_status(begun);
    }
    void *result = NULL;
    enum weir_status status = waiter_wait_begun(&waiter, begun, &why, &result, way->error);
    if (status == WEIR_OK && way->out != NULL) {
        memcpy(way->out, &result, sizeof(result));
    } else if (result != NULL && question->drop != NULL) {
        question->drop(result);
    }
    return status;
}

static void unpack_read(struct admin_job *job, struct bytes reply)
{
    struct admin_read *read = job->question.data;
    read->reply =
        protobuf_c_message_unpack(read->reply_type, IN_ARENA(read->arena), reply.size, reply.data);
    admin_finish(job, read->reply != NULL ? STATUS_OK : STATUS_INTERNAL,
                 "the controller's answer is malformed, or memory ran out", NULL);
}

enum weir_status admin_read(struct weir_client *client, struct admin_read *read,
                            uint32_t timeout_ms, struct weir_error *error)
{
    const struct admin_question question = {
        .method = read->method, .body = read->body, .then = unpack_read, .data = read};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

/* ---- until a change has happened ---- */

static void look(struct net_timer *timer);

/* Between two looks only the watcher hears of it. */
static void on_change(struct cluster_watcher *watcher)
{
    struct admin_job *job = CONTAINER_OF(watcher, struct admin_job, watcher);
    if (cluster_is_closing(job->client->cluster)) {
        cluster_unwatch(&job->watcher);
        admin_finish(job, STATUS_CLOSING, "the client is being closed", NULL);
    }
}

static bool is_settled(const struct admin_wait *wait, struct bytes reply)
{
    if (wait->is_settled == NULL) {
        return false; /* it is still there */
    }
    Weir__MetadataUpdate *update = weir__metadata_update__unpack(NULL, reply.size, reply.data);
    bool settled = update != NULL && update->n_streams > 0 && wait->is_settled(update->streams[0]);
    weir__metadata_update__free_unpacked(update, NULL);
    return settled;
}

static void settled(struct admin_job *job)
{
    const struct admin_wait *wait = job->question.wait;
    void *result = wait->made == NULL ? NULL : wait->made(job);
    if (wait->made != NULL && result == NULL) {
        admin_finish(job, STATUS_NO_MEMORY, "out of memory", NULL);
    } else {
        admin_finish(job, STATUS_OK, "", result);
    }
}

static void looked(struct cluster_call *done, const struct cluster_reply *reply)
{
    struct admin_job *job = CONTAINER_OF(done, struct admin_job, call);
    const struct admin_wait *wait = job->question.wait;
    bool has_happened = reply->status == STATUS_OK && is_settled(wait, reply->body);
    /* It is deleted as requested, or the caller may change it but not see it. */
    bool is_out_of_sight =
        reply->status == STATUS_NOT_FOUND && (wait->is_settled == NULL || !job->has_seen_stream);
    /* A look that fails has lasted until the time was over. */
    bool is_late = reply->status == STATUS_OK
                       ? !has_happened && clock_steady_ms() >= job->deadline_ms
                       : reply->status == STATUS_UNAVAILABLE || reply->status == STATUS_TIMEOUT;
    if (is_late) {
        admin_finish(job, STATUS_TIMEOUT, wait->late, NULL);
    } else if (has_happened || is_out_of_sight) {
        settled(job);
    } else if (reply->status != STATUS_OK) {
        admin_finish(job, reply->status, reply->text, NULL);
    } else {
        job->has_seen_stream = true;
        job->watcher.changed = on_change;
        cluster_watch(job->client->cluster, &job->watcher);
        handle_timer(job->client, &job->timer, clock_steady_ms() + wait->every_ms, look);
    }
}

static void look(struct net_timer *timer)
{
    struct admin_job *job = CONTAINER_OF(timer, struct admin_job, timer);
    cluster_unwatch(&job->watcher);
    weir__get_metadata__init(&job->look);
    job->look.stream = job->stream;
    call(job, RPC_GET_METADATA, &job->look.base, false, looked);
}

void admin_wait(struct admin_job *job, struct bytes reply)
{
    (void)reply;
    look(&job->timer);
}

bool admin_is_active(const Weir__StreamInfo *stream)
{
    return stream->state == WEIR__STREAM_STATE__STREAM_ACTIVE;
}
