/* Checks a message that is to be sent, and fills in what its queue's settings say. */
#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/sha256.h"
#include "broker/queue/router/internal.h"
#include "lib/aws/message_attribute.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/message_size.h"

enum { GROUP_BYTES_MAX = 128, TRACE_HEADER_BYTES_MAX = 4096 };

static bool is_valid_id(const char *text)
{
    size_t size = 0;
    while (text[size] >= '!' && text[size] <= '~') {
        size++;
    }
    return size <= GROUP_BYTES_MAX && text[size] == '\0';
}

NODISCARD static enum status check_attributes(const Weir__QueueMetadata *metadata,
                                              struct error *error)
{
    if (metadata->n_attributes > MESSAGE_ATTRIBUTES_MAX) {
        return error_set(error, STATUS_INVALID, "a message has up to %d attributes",
                         MESSAGE_ATTRIBUTES_MAX);
    }
    for (size_t i = 0; i < metadata->n_attributes; i++) {
        Weir__QueueAttribute *attribute = metadata->attributes[i];
        attribute->base.n_unknown_fields = 0;
        enum status status = message_attribute_check(
            bytes_of_string(attribute->name), bytes_of_string(attribute->type),
            bytes_of(attribute->value.data, attribute->value.len), error);
        if (status != STATUS_OK) {
            return status;
        }
        for (size_t k = 0; k < i; k++) {
            if (strcmp(metadata->attributes[k]->name, attribute->name) == 0) {
                return error_set(error, STATUS_INVALID, "message attribute '%.100s' is given twice",
                                 attribute->name);
            }
        }
    }
    return STATUS_OK;
}

/* Of a native client's message. Receivers trust its sender and checksum, and SQS clients get the
 * rest as text. */
NODISCARD static enum status rebuild_metadata(struct front_job *job, Weir__QueueSend__Entry *in,
                                              struct error *error)
{
    Weir__QueueMetadata out = WEIR__QUEUE_METADATA__INIT;
    if (in->metadata.len > 0) {
        const Weir__QueueMetadata *given = weir__queue_metadata__unpack(
            IN_ARENA(job->call->arena), in->metadata.len, in->metadata.data);
        if (given == NULL) {
            return error_set(error, STATUS_INVALID, "the message's attributes are malformed");
        }
        out.attributes = given->attributes;
        out.n_attributes = given->n_attributes;
        out.trace_header = given->trace_header;
    }
    struct bytes trace = bytes_of_string(out.trace_header);
    if (trace.size > TRACE_HEADER_BYTES_MAX || message_text_valid(trace) != trace.size) {
        return error_set(error, STATUS_INVALID, "a trace header is text of up to %d bytes",
                         TRACE_HEADER_BYTES_MAX);
    }
    enum status status = check_attributes(&out, error);
    if (status != STATUS_OK) {
        return status;
    }
    out.sender = job->call->native_sender;
    uint8_t *packed = job_take(job, weir__queue_metadata__get_packed_size(&out));
    if (packed == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    in->metadata =
        (ProtobufCBinaryData){.len = weir__queue_metadata__pack(&out, packed), .data = packed};
    return STATUS_OK;
}

NODISCARD static enum status check_size(const Weir__QueueSettings *settings,
                                        const Weir__QueueSend__Entry *in, struct error *error)
{
    if (in->body.len == 0) {
        return error_set(error, STATUS_INVALID, "a message's body must not be empty");
    }
    size_t size = message_size_packed(in->body.len, in->metadata);
    return size <= settings->max_message_bytes
               ? STATUS_OK
               : error_set(
                     error, STATUS_TOO_LARGE,
                     "the message has %zu bytes with its attributes, and the queue's limit is %u",
                     size, settings->max_message_bytes);
}

NODISCARD static enum status deduplicate_by(struct front_job *job, struct bytes content,
                                            Weir__QueueSend__Entry *in, struct error *error)
{
    uint8_t hash[SHA256_BYTES];
    char *text = job_take(job, 2 * SHA256_BYTES + 1);
    if (text == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    sha256_of(content, hash);
    hex_write(hash, sizeof(hash), text);
    in->deduplication_id = text;
    return STATUS_OK;
}

NODISCARD static enum status prepare_fifo(struct front_job *job,
                                          const Weir__QueueSettings *settings,
                                          Weir__QueueSend__Entry *in, struct error *error)
{
    if (in->group[0] == '\0') {
        return error_set(error, STATUS_INVALID, "a message for a FIFO queue needs a group");
    }
    if (in->has_delay && in->delay_ms != 0) {
        return error_set(error, STATUS_INVALID, "a FIFO queue has one delay for all its messages");
    }
    in->has_delay = false;
    if (in->deduplication_id[0] != '\0') {
        return STATUS_OK;
    }
    if (!settings->content_deduplication) {
        return error_set(
            error, STATUS_INVALID,
            "the message needs a deduplication id, since the queue has no content-based deduplication");
    }
    return deduplicate_by(job, bytes_of(in->body.data, in->body.len), in, error);
}

/* A topic's entrance keeps all of its messages in one order, so they are of one group there. */
NODISCARD static enum status prepare_for_entrance(struct front_job *job,
                                                  const Weir__QueueSettings *settings,
                                                  Weir__QueueSend__Entry *in, struct error *error)
{
    static char group[] = "topic";
    char both[2 * GROUP_BYTES_MAX + 2];
    (void)snprintf(both, sizeof(both), "%s %s", in->group, in->deduplication_id);
    in->group = group;
    return settings->deduplicate_by_group ? deduplicate_by(job, bytes_of_string(both), in, error)
                                          : STATUS_OK;
}

enum status prepare_entry(struct front_job *job, const Weir__QueueRow *row,
                          Weir__QueueSend__Entry *in, struct error *error)
{
    const Weir__QueueSettings *settings = row->settings;
    if (!is_valid_id(in->group) || !is_valid_id(in->deduplication_id)) {
        return error_set(
            error, STATUS_INVALID,
            "a group or deduplication id has up to %d ASCII letters, digits and punctuation marks, and no spaces",
            GROUP_BYTES_MAX);
    }
    if (in->has_delay && in->delay_ms > (uint64_t)settings->delay_max_s * 1000) {
        return error_set(error, STATUS_INVALID,
                         "a delay of %" PRIu64 " s exceeds the queue's delay-max of %u s",
                         in->delay_ms / 1000, settings->delay_max_s);
    }
    enum status status =
        job->call->native_sender == NULL ? STATUS_OK : rebuild_metadata(job, in, error);
    status = status == STATUS_OK ? check_size(settings, in, error) : status;
    if (status == STATUS_OK && row->kind == WEIR__QUEUE_ROW__KIND__FIFO) {
        status = prepare_fifo(job, settings, in, error);
    } else if (status == STATUS_OK && in->deduplication_id[0] != '\0') {
        status = error_set(error, STATUS_INVALID, "only FIFO queues take a deduplication id");
    }
    if (!in->has_delay) {
        in->delay_ms = (uint64_t)settings->delay_s * 1000;
    }
    if (status == STATUS_OK && row->topic != 0) {
        status = prepare_for_entrance(job, settings, in, error);
    }
    in->number = job->call->is_transfer ? in->number : 0;
    in->origin = NULL;
    return status;
}
