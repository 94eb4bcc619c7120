/* The encryption of a delivery stream is that of its own stream. */
#include <stdio.h>
#include <string.h>

#include "broker/gateway/firehose/internal.h"
#include "proto/schema/metadata.pb-c.h"

#define INPUT "DeliveryStreamEncryptionConfigurationInput"

enum { POLL_MS = 20 };

static void reject(struct call *call, enum status status, const char *text)
{
    call_refuse(call,
                status == STATUS_IN_USE    ? "ResourceInUseException"
                : status_is_of_key(status) ? "InvalidKMSResourceException"
                : status == STATUS_LIMIT   ? "LimitExceededException"
                                           : INVALID_ARGUMENT,
                "%s", text);
}

static void encrypted(struct gateway_request *r, enum status status, const char *text,
                      const void *reply)
{
    (void)reply;
    if (status == STATUS_OK) {
        call_answer_nothing(r->state);
    } else {
        reject(r->state, status, text);
    }
}

bool firehose_check_encryption(struct call *call, bool is_direct)
{
    const struct value *input = value_get(call->in, INPUT);
    if (value_is(input, "KeyType", "CUSTOMER_MANAGED_CMK") && !value_has(input, "KeyARN")) {
        call_refuse(call, INVALID_ARGUMENT,
                    "KeyARN must be given when KeyType is CUSTOMER_MANAGED_CMK.");
        return false;
    }
    if (!is_direct) {
        call_refuse(
            call, INVALID_ARGUMENT,
            "A delivery stream with a Kinesis stream as its source is encrypted as that is.");
    }
    return is_direct;
}

static void ask(struct call *call, bool encrypt, gateway_result *on_reply)
{
    const char *key = value_text(&call->r->arena, value_get(call->in, INPUT), "KeyARN");
    Weir__StreamControl *message = arena_take(&call->r->arena, sizeof(*message));
    Weir__StreamControl__Encryption *part = arena_take(&call->r->arena, sizeof(*part));
    if (message == NULL || part == NULL) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    weir__stream_control__init(message);
    weir__stream_control__encryption__init(part);
    part->encrypt = encrypt;
    part->key_id = (char *)(uintptr_t)(key != NULL ? key : FIREHOSE_KEY);
    message->name = call->spec.source;
    message->request = gateway_retry_id(call->r);
    message->kind_case = WEIR__STREAM_CONTROL__KIND_ENCRYPTION;
    message->encryption = part;
    gateway_try_controller(call->r, RPC_STREAM_CONTROL, &message->base, on_reply);
}

/* ---- for permissions ---- */

/* From an ID, an alias, or the ARN of either. */
static const char *id_of_key(const struct rights *rights, const char *name)
{
    const char *alias = strstr(name, "alias/"), *slash = strrchr(name, '/');
    for (size_t i = 0; alias != NULL && i < rights_count(rights, WEIR__RIGHTS_ROW__KIND__KEY);
         i++) {
        const Weir__RightsRow *key = rights_at(rights, WEIR__RIGHTS_ROW__KIND__KEY, i);
        for (size_t k = 0; k < key->n_attached; k++) {
            if (strcmp(key->attached[k], alias) == 0) {
                return key->name;
            }
        }
    }
    return slash == NULL ? name : slash + 1;
}

const Weir__StreamAttributes *firehose_key_holder(struct call *call)
{
    struct gateway_request *r = call->r;
    const char *key = value_text(&r->arena, value_get(call->in, INPUT), "KeyARN");
    if (key == NULL) {
        char name[sizeof(FIREHOSE_STREAM) + FIREHOSE_NAME_BYTES];
        (void)snprintf(name, sizeof(name), FIREHOSE_STREAM "%s", call->name);
        const struct route_stream *stream = route_stream_by_name(r->options->route, name);
        return firehose_owns(stream) ? stream->attributes : NULL;
    }
    Weir__StreamAttributes *planned = arena_take(&r->arena, sizeof(*planned));
    if (planned != NULL) {
        weir__stream_attributes__init(planned);
        planned->encrypted = true;
        planned->key_id = (char *)(uintptr_t)key;
        planned->ring_key = (char *)(uintptr_t)id_of_key(r->options->rights, key);
    }
    return planned;
}

/* ---- at the creation ---- */

static void on_stream_deleted(struct gateway_request *r, enum status status, const char *text,
                              const void *reply)
{
    struct call *call = r->state;
    (void)status; /* a stream that stays is taken over by the next creation */
    (void)text;
    (void)reply;
    reject(call, call->failure, call->failure_text);
}

static void await_encryption(struct gateway_request *r);

static void on_encryption_reply(struct gateway_request *r, enum status status, const char *text,
                                const void *reply)
{
    struct call *call = r->state;
    (void)reply;
    call->asked_encryption = status == STATUS_OK;
    if (status == STATUS_OK || status == STATUS_IN_USE || status == STATUS_BUSY) {
        gateway_wait(r, GATEWAY_NO_VERSION, POLL_MS, await_encryption);
    } else if (status_is_of_key(status) && call->made_stream) {
        call->failure = status;
        call->failure_text = (const char *)arena_copy(&r->arena, bytes_of_string(text)).data;
        call->failure_text = call->failure_text == NULL ? "" : call->failure_text;
        firehose_delete_stream(call, on_stream_deleted);
    } else {
        reject(call, status, text);
    }
}

/* The stream is ACTIVE again when every broker knows that it is encrypted. */
static void await_encryption(struct gateway_request *r)
{
    struct call *call = r->state;
    const struct route_stream *stream = route_stream_by_name(r->options->route, call->spec.source);
    bool is_active = stream != NULL && stream->state == WEIR__STREAM_STATE__STREAM_ACTIVE;
    if (is_active && call->asked_encryption && stream->attributes->encrypted) {
        call->next(call);
    } else if (gateway_now_ms(r->gateway) >= r->deadline_ms) {
        call_refuse(call, "ServiceUnavailableException",
                    "The stream of Firehose %s is not encrypted yet: try again.", call->name);
    } else if (is_active && !call->asked_encryption) {
        ask(call, true, on_encryption_reply);
    } else {
        gateway_wait(r, GATEWAY_NO_VERSION, POLL_MS, await_encryption);
    }
}

void firehose_encrypt_new(struct call *call, void (*on_encrypted)(struct call *call))
{
    call->next = on_encrypted;
    await_encryption(call->r);
}

/* ---- later ---- */

static void change_encryption(struct call *call, bool encrypt)
{
    if (firehose_check_encryption(call, call_is_direct(call))) {
        ask(call, encrypt, encrypted);
    }
}

static void encrypt_it(struct call *call)
{
    change_encryption(call, true);
}

static void decrypt_it(struct call *call)
{
    change_encryption(call, false);
}

void firehose_start_encryption(struct call *call)
{
    call_fetch(call, encrypt_it);
}

void firehose_stop_encryption(struct call *call)
{
    call_fetch(call, decrypt_it);
}
