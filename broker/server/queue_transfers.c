#include "broker/server/queue_transfers.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/server/health.h"
#include "lib/iam/rights/accounts.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_transfer.pb-c.h"

enum { SOURCE_BYTES = 16 };

static char service[] = "sns.amazonaws.com";

struct transfer {
    const struct queue_calls *calls;
    struct session_call *call;
    Weir__QueueTransfer *request;
    struct arena arena;
    struct catalog_sync sync;
    struct front_call front;
};

static void transfer_free(struct transfer *t)
{
    arena_release(&t->arena);
    free(t);
}

/* The worker will retry. */
static void fail(struct transfer *t, enum status status, const char *text)
{
    session_reply_error(t->call, status, NULL, "%s", text);
    transfer_free(t);
}

static void reply(struct transfer *t, const Weir__QueueTransferReply *message)
{
    if (t->arena.failed) {
        fail(t, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    session_reply(t->call, (struct session_payload){.body = &message->base});
    transfer_free(t);
}

/* For good. */
static void reject(struct transfer *t, struct bytes text)
{
    Weir__QueueTransferReply message = WEIR__QUEUE_TRANSFER_REPLY__INIT;
    message.rejection = (char *)(uintptr_t)text.data;
    reply(t, &message);
}

static bool is_permanent(enum status status)
{
    return status == STATUS_INVALID || status == STATUS_TOO_LARGE;
}

static void on_front_reply(struct front_call *front, ProtobufCMessage *message,
                           const struct error *error)
{
    struct transfer *t = CONTAINER_OF(front, struct transfer, front);
    if (message == NULL && error->status == STATUS_INVALID) {
        reject(t, bytes_of_string(error->text));
        return;
    }
    if (message == NULL) {
        fail(t, error->status, error->text);
        return;
    }
    const Weir__QueueSendReply *sent = CONTAINER_OF(message, Weir__QueueSendReply, base);
    uint32_t rejected[FRONT_ENTRIES_MAX];
    Weir__QueueTransferReply out = WEIR__QUEUE_TRANSFER_REPLY__INIT;
    out.leader = sent->leader;
    out.rejected = rejected;
    for (uint32_t i = 0; i < sent->n_results; i++) {
        enum status status = status_from_wire(sent->results[i]->status);
        if (is_permanent(status)) {
            out.reason = out.n_rejected == 0 ? sent->results[i]->error : out.reason;
            rejected[out.n_rejected++] = i;
        } else if (status != STATUS_OK) {
            fail(t, status, sent->results[i]->error);
            return;
        }
    }
    reply(t, &out);
}

static const Weir__QueueRow *find_row(const struct transfer *t)
{
    const char *colon = strrchr(t->request->queue_arn, ':');
    return colon == NULL ? NULL : catalog_find(t->calls->catalog, bytes_of_string(colon + 1));
}

/* NO_MEMORY; INVALID: this version cannot read the policy. */
NODISCARD static enum status decide(const struct transfer *t, const Weir__QueueRow *row,
                                    struct iam_decision *out, struct error *error)
{
    if (row == NULL || row->settings->policy[0] == '\0') {
        *out = (struct iam_decision){.is_allowed = row != NULL && t->request->may_send,
                                     .why = IAM_MISSING};
        return STATUS_OK;
    }
    const struct judge *judge = t->calls->judge;
    const Weir__ClusterSettings *settings = route_settings(judge->route);
    char queue[ARN_BYTES];
    (void)snprintf(queue, sizeof(queue), "%s", t->request->queue_arn);
    rights_adopt_arn(judge->rights, queue);
    struct iam_service_request request = {.service = service,
                                          .source_arn = t->request->topic_arn,
                                          .action = "sqs:SendMessage",
                                          .resource = queue,
                                          .account = settings->account_id,
                                          .region = settings->region,
                                          .now_ms = health_cluster_ms(judge->health)};
    for (size_t i = 0; i < row->n_tags && i < IAM_SERVICE_TAGS_MAX; i++) {
        request.tags[i].key = row->tags[i]->key;
        request.tags[i].value = row->tags[i]->value;
        request.tag_count++;
    }
    struct iam_policy *policy = NULL;
    enum status status =
        rights_compile(judge->rights, row->settings->policy, IAM_RESOURCE, &policy, error);
    if (status == STATUS_OK) {
        *out = iam_decide_service(policy, &request);
        iam_policy_free(policy);
    }
    return status;
}

static struct bytes explain(struct transfer *t, const Weir__QueueRow *row, bool is_explicit)
{
    if (row == NULL) {
        return arena_format(&t->arena, "queue %s does not exist", t->request->queue_arn);
    }
    if (is_explicit) {
        return arena_format(
            &t->arena, "the policy of queue %s denies sqs:SendMessage to this topic", row->name);
    }
    return arena_format(&t->arena,
                        "the queue's policy does not allow this topic to send. This statement "
                        "would: {\"Effect\": \"Allow\", \"Principal\": {\"Service\": \"%s\"}, "
                        "\"Action\": \"sqs:SendMessage\", \"Resource\": \"%s\", \"Condition\": "
                        "{\"ArnEquals\": {\"aws:SourceArn\": \"%s\"}}}",
                        service, t->request->queue_arn, t->request->topic_arn);
}

static void start(struct transfer *t)
{
    const Weir__QueueRow *row = find_row(t);
    Weir__QueueSend *send = t->request->send;
    struct iam_decision decision;
    struct error error = {.text = "the queue's policy cannot be read"};
    enum status status = decide(t, row, &decision, &error);
    if (status != STATUS_OK) {
        fail(t, status, error.text);
        return;
    }
    if (row == NULL || !decision.is_allowed) {
        reject(t, explain(t, row, decision.why == IAM_EXPLICIT));
        return;
    }
    for (size_t i = 0; row->kind != WEIR__QUEUE_ROW__KIND__FIFO && i < send->n_entries; i++) {
        static char none[] = "";
        send->entries[i]->deduplication_id = none;
    }
    t->front = (struct front_call){.method = RPC_QUEUE_SEND,
                                   .queue = row->id,
                                   .request = &send->base,
                                   .arena = &t->arena,
                                   .native_sender = service,
                                   .is_transfer = send->source.len == SOURCE_BYTES,
                                   .done = on_front_reply};
    front_start(t->calls->front, &t->front);
}

static bool has_revision(const struct transfer *t)
{
    return catalog_is_loaded(t->calls->catalog) &&
           catalog_version(t->calls->catalog) >= t->request->revision;
}

static void on_synced(struct catalog_sync *sync, bool is_current)
{
    (void)is_current;
    struct transfer *t = CONTAINER_OF(sync, struct transfer, sync);
    if (has_revision(t)) {
        start(t);
    } else {
        fail(t, STATUS_UNAVAILABLE, "the broker's list of queues is older than the message");
    }
}

bool queue_transfers_called(const struct queue_calls *calls, struct session_call *call)
{
    if (call->method != RPC_QUEUE_TRANSFER) {
        return false;
    }
    struct transfer *t = malloc(sizeof(*t));
    if (t == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "out of memory");
        return true;
    }
    *t = (struct transfer){.calls = calls,
                           .call = call,
                           .arena.limit = ARENA_REQUEST_LIMIT,
                           .sync.on_synced = on_synced};
    t->request =
        weir__queue_transfer__unpack(IN_ARENA(&t->arena), call->body.size, call->body.data);
    if (t->request == NULL || t->request->send == NULL) {
        fail(t, STATUS_INVALID, "the request is malformed");
    } else if (has_revision(t)) {
        start(t);
    } else {
        catalog_sync(calls->catalog, &t->sync);
    }
    return true;
}
