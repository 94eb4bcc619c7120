/* The entries of the three batch operations, and their results. */
#include "broker/gateway/sqs/private.h"

bool sqs_batch_read(struct sqs_request *q, bool is_single, struct sqs_batch *out)
{
    const struct value *list = value_get(q->input, "Entries");
    struct bytes ids[SQS_BATCH_MAX];
    out->is_single = is_single;
    out->count = 0;
    if (is_single) {
        out->entries[out->count++] = (struct sqs_entry){.input = q->input};
        return true;
    }
    if (value_count(list) == 0 || value_count(list) > SQS_BATCH_MAX) {
        sqs_reject(q, value_count(list) == 0 ? SQS_BATCH_EMPTY : SQS_BATCH_ENTRIES,
                   "A batch has 1 to %d entries, not %u.", SQS_BATCH_MAX, value_count(list));
        return false;
    }
    VALUE_FOR_EACH(input, list)
    {
        struct bytes id = value_bytes(input, "Id");
        if (!sqs_is_id(id)) {
            sqs_reject(q, SQS_BATCH_ID,
                       "The Id of an entry has 1 to 80 letters, digits, hyphens and underscores.");
            return false;
        }
        for (uint32_t i = 0; i < out->count; i++) {
            if (bytes_equal(ids[i], id)) {
                sqs_reject(q, SQS_BATCH_SAME_ID, "Two entries have the Id %.*s.", PRINT_BYTES(id));
                return false;
            }
        }
        struct value *output = value_new(q->arena, VALUE_STRUCT);
        value_add_bytes(q->arena, output, "Id", id);
        ids[out->count] = id;
        out->entries[out->count++] = (struct sqs_entry){.input = input, .output = output};
    }
    return true;
}

bool sqs_entry_fail(struct sqs_request *q, struct sqs_entry *entry, enum sqs_error error,
                    const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    entry->error = error;
    entry->error_text = arena_format_list(q->arena, format, arguments);
    va_end(arguments);
    return false;
}

/* An error that is no fault of the entry's. */
static bool is_of_queue(enum sqs_error error)
{
    return error != SQS_OK && error != SQS_INVALID_VALUE && error != SQS_MISSING &&
           error != SQS_CONTENTS && error != SQS_HANDLE;
}

static void add_failure(struct sqs_request *q, const struct sqs_entry *entry, struct value *list)
{
    struct value *failure = value_add_struct(q->arena, list, NULL);
    value_add_bytes(q->arena, failure, "Id", value_bytes(entry->input, "Id"));
    value_add_bool(q->arena, failure, "SenderFault", !is_of_queue(entry->error));
    value_add_text(q->arena, failure, "Code",
                   sqs_fault(entry->error, entry->error_text).query_code);
    value_add_bytes(q->arena, failure, "Message", entry->error_text);
}

void sqs_batch_respond(struct sqs_request *q, const struct sqs_batch *batch)
{
    const struct sqs_entry *first = &batch->entries[0];
    uint32_t failures = 0, of_queue = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        failures += batch->entries[i].error != SQS_OK;
        of_queue += is_of_queue(batch->entries[i].error);
    }
    /* SDKs retry a request that has failed, but never an entry. */
    if (batch->is_single ? failures > 0 : of_queue == batch->count) {
        sqs_reject(q, first->error, "%.*s", PRINT_BYTES(first->error_text));
        return;
    }
    if (batch->is_single) {
        sqs_respond(q, first->output);
        return;
    }
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    struct value *successful =
        failures < batch->count ? value_add_list(q->arena, output, "Successful") : NULL;
    struct value *failed = failures > 0 ? value_add_list(q->arena, output, "Failed") : NULL;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (batch->entries[i].error == SQS_OK) {
            value_append(successful, bytes_of(NULL, 0), batch->entries[i].output);
        } else {
            add_failure(q, &batch->entries[i], failed);
        }
    }
    sqs_respond(q, output);
}
