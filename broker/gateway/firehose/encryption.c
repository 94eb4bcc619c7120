/* The encryption of a delivery stream is that of its own stream. */
#include "broker/gateway/firehose/internal.h"
#include "proto/schema/metadata.pb-c.h"

static void encrypted(struct gateway_request *r, enum status status, const char *text,
                      struct bytes body)
{
    struct call *call = r->state;
    (void)body;
    if (status == STATUS_OK) {
        call_answer_nothing(call);
    } else {
        call_refuse(call,
                    status == STATUS_IN_USE    ? "ResourceInUseException"
                    : status_is_of_key(status) ? "InvalidKMSResourceException"
                    : status == STATUS_LIMIT   ? "LimitExceededException"
                                               : INVALID_ARGUMENT,
                    "%s", text);
    }
}

static void change_encryption(struct call *call, bool encrypt)
{
    const struct value *input = value_get(call->in, "DeliveryStreamEncryptionConfigurationInput");
    const char *key = value_text(&call->r->arena, input, "KeyARN");
    Weir__StreamControl *message = arena_take(&call->r->arena, sizeof(*message));
    Weir__StreamControl__Encryption *part = arena_take(&call->r->arena, sizeof(*part));
    if (message == NULL || part == NULL) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    if (value_is(input, "KeyType", "CUSTOMER_MANAGED_CMK") && key == NULL) {
        call_refuse(call, INVALID_ARGUMENT,
                    "KeyARN must be given when KeyType is CUSTOMER_MANAGED_CMK.");
        return;
    }
    if (!call_is_direct(call)) {
        call_refuse(
            call, INVALID_ARGUMENT,
            "A delivery stream with a Kinesis stream as its source is encrypted as that is.");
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
    gateway_ask_controller(call->r, RPC_STREAM_CONTROL, &message->base, encrypted);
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
