/* The secrets of topics: the signing key, which is generated on another thread, and the passwords of
 * subscribers. Both are stored sealed, and opened only for workers. */
#include <uv.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/trace.h"
#include "controller/active/keys/keys.h"
#include "controller/rpc/topics.h"
#include "proto/schema/fingerprint.h"

enum { PIECES = SECRET_PEM_BYTES / SECRET_PLAIN_MAX, ORDERED_ID_BYTES = 3 };

/* ---- the signing key ---- */

struct signing_key_job {
    uv_work_t work;
    struct controller *controller;
    struct session_call *call; /* of a rotation; NULL: it is the first key */
    uint8_t request[DB_REQUEST_BYTES];
    size_t request_bytes;
    enum status status;
    struct secret_signing_key key;
};

static void generate(uv_work_t *work)
{
    struct signing_key_job *job = CONTAINER_OF(work, struct signing_key_job, work);
    job->status = secret_signing_key(&job->key);
}

static enum status propose(struct controller *c, struct signing_key_job *job)
{
    uint8_t sealed[PIECES][SECRET_SEALED_MAX];
    Weir__TopicCertificate key = WEIR__TOPIC_CERTIFICATE__INIT;
    Weir__TopicSigningKey row = WEIR__TOPIC_SIGNING_KEY__INIT;
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    enum status status = job->status;
    for (size_t i = 0, size; i < PIECES && status == STATUS_OK; i++) {
        status = secret_seal(c->options.secrets, PURPOSE_SIGNING_KEY, job->key.id,
                             bytes_of(job->key.key + i * SECRET_PLAIN_MAX, SECRET_PLAIN_MAX),
                             sealed[i], &size);
    }
    key.id = job->key.id;
    key.certificate = job->key.certificate;
    row.certificate = &key;
    row.sealed = (ProtobufCBinaryData){.len = sizeof(sealed), .data = (uint8_t *)sealed};
    topic.key = &row;
    topic.is_first_key = job->call == NULL;
    queue.topic = &topic;
    Weir__Command command = COMMAND(QUEUE, queue, &queue);
    command.request = (ProtobufCBinaryData){.len = job->request_bytes, .data = job->request};
    if (status == STATUS_OK && job->call != NULL) {
        command_for_call(c, job->call, &command, 1, topics_acknowledge);
    } else if (status == STATUS_OK && c->active) {
        command_of_ours(c, &command, 1);
    }
    return status;
}

static void on_generated(uv_work_t *work, int code)
{
    struct signing_key_job *job = CONTAINER_OF(work, struct signing_key_job, work);
    (void)code;
    job->controller->node->signing_key_job = NULL;
    enum status status = propose(job->controller, job);
    if (status != STATUS_OK) {
        trace(TRACE_ERROR, "topics", "cannot create a signing key: %s", status_text(status));
    }
    if (status != STATUS_OK && job->call != NULL) {
        session_reply_error(job->call, status, NULL, "cannot create a signing key");
    }
    secret_wipe(&job->key, sizeof(job->key));
    free(job);
}

/* NULL: another one runs, or out of memory. */
static struct signing_key_job *start_job(struct controller *c)
{
    struct signing_key_job *job = c->node->signing_key_job == NULL ? calloc(1, sizeof(*job)) : NULL;
    if (job == NULL ||
        uv_queue_work(net_loop_uv(c->options.loop), &job->work, generate, on_generated) != 0) {
        free(job);
        return NULL;
    }
    job->controller = c;
    c->node->signing_key_job = job;
    return job;
}

void topics_ensure_key(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    if (c->active && db_topic_totals(c->db)->setup_version != 0 && c->options.secrets != NULL &&
        sealing_closed(c) == 0 && db_topic_key(c->db, 0, &arena) == NULL) {
        (void)start_job(c);
    }
}

void topics_rotate_key(struct controller *c, struct session_call *call, ProtobufCBinaryData request)
{
    struct signing_key_job *job = start_job(c);
    if (job == NULL) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "another signing key is being created: try again");
        return;
    }
    job->call = call;
    if (request.len == DB_REQUEST_BYTES) {
        memcpy(job->request, request.data, DB_REQUEST_BYTES);
        job->request_bytes = DB_REQUEST_BYTES;
    }
}

bool topics_open_key(const struct controller *c, const Weir__TopicSigningKey *key,
                     char out[SECRET_PEM_BYTES])
{
    bool is_open =
        c->options.secrets != NULL && key->sealed.len == (size_t)PIECES * SECRET_SEALED_MAX;
    for (size_t i = 0, size; i < PIECES && is_open; i++) {
        is_open = secret_open(c->options.secrets, PURPOSE_SIGNING_KEY, key->certificate->id,
                              bytes_of(key->sealed.data + i * SECRET_SEALED_MAX, SECRET_SEALED_MAX),
                              (uint8_t *)out + i * SECRET_PLAIN_MAX, &size) == STATUS_OK;
    }
    return is_open;
}

/* ---- subscriptions ---- */

/* With a password it is keyed, so that a backup is no help in guessing that. */
static enum status set_fingerprint(const struct controller *c, Weir__SubscriptionRow *row)
{
    uint8_t key[SECRET_KEY_BYTES] = {0};
    uint32_t key_id;
    enum status status = row->secret.len == 0
                             ? STATUS_OK
                             : secret_derive(c->options.secrets, 0, PURPOSE_PASSWORD, &key_id, key);
    row->fingerprint = subscription_fingerprint(row, bytes_of(key, sizeof(key)));
    secret_wipe(key, sizeof(key));
    return status;
}

enum status topics_prepare_subscription(const struct controller *c,
                                        const Weir__SubscriptionRow *given, bool in_order,
                                        struct new_subscription *out)
{
    char name[UUID_TEXT_BYTES];
    out->row = *given;
    out->row.id = (ProtobufCBinaryData){.len = sizeof(out->id), .data = out->id};
    if (given->secret.len > SECRET_PLAIN_MAX) {
        return STATUS_INVALID;
    }
    random_fill(out->id, sizeof(out->id));
    out->id[6] = (out->id[6] & 0x0f) | 0x40; /* a UUID of version 4 */
    out->id[8] = (out->id[8] & 0x3f) | 0x80;
    enum status status = set_fingerprint(c, &out->row);
    for (int i = 0; in_order && i < ORDERED_ID_BYTES; i++) {
        out->id[i] = (uint8_t)((out->row.fingerprint - 1) >> (FINGERPRINT_BITS - 8 * (i + 1)));
    }
    if (status != STATUS_OK || given->secret.len == 0) {
        return status;
    }
    uuid_write(out->id, name);
    out->row.secret.data = out->sealed;
    return secret_seal(c->options.secrets, PURPOSE_PASSWORD, name,
                       bytes_of(given->secret.data, given->secret.len), out->sealed,
                       &out->row.secret.len);
}

bool topics_open_password(const struct controller *c, Weir__SubscriptionRow *row)
{
    uint8_t plain[SECRET_PLAIN_MAX];
    char name[UUID_TEXT_BYTES];
    if (row->secret.len == 0) {
        return true;
    }
    uuid_write(row->id.data, name);
    if (c->options.secrets == NULL || secret_open(c->options.secrets, PURPOSE_PASSWORD, name,
                                                  bytes_of(row->secret.data, row->secret.len),
                                                  plain, &row->secret.len) != STATUS_OK) {
        return false;
    }
    memcpy(row->secret.data, plain, row->secret.len);
    secret_wipe(plain, sizeof(plain));
    return true;
}
