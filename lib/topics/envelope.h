/* The JSON documents in which subscribers get a topic's messages, and what their signatures cover.
 * Pure, any thread. Everything is borrowed; texts are valid UTF-8. */
#pragma once

#include "base/bytes.h"
#include "proto/schema/queue.pb-c.h"

enum envelope_type {
    ENVELOPE_NOTIFICATION,
    ENVELOPE_SUBSCRIPTION_CONFIRMATION,
    ENVELOPE_UNSUBSCRIBE_CONFIRMATION,
};

/* "Notification": its Type, and the header x-amz-sns-message-type. */
const char *envelope_type_name(enum envelope_type type);

struct envelope {
    enum envelope_type type;
    const char *message_id, *topic_arn;
    uint64_t timestamp_ms;

    /* Of a notification. */
    struct bytes message, subject; /* an empty subject is left out */
    Weir__QueueAttribute *const *attributes;
    size_t attribute_count;
    uint64_t sequence_number; /* 0: not of a FIFO topic */
    bool is_replayed;         /* adds the attribute Replayed */

    /* Of a confirmation. */
    const char *token; /* of characters that a URL need not escape */

    /* The signature of a notification covers neither, so all subscribers can share it. */
    const char *subscription_arn;
    const char *base_url; /* "https://HOST:PORT" */

    uint32_t signature_version; /* 2: SHA-256; any other is 1: SHA-1 */
    struct bytes signature;     /* not encoded; empty: the envelope is unsigned */
    const char *certificate_id; /* in /SimpleNotificationService-ID.pem */
};

enum envelope_form {
    ENVELOPE_PLAIN,  /* for queues, HTTP and streams */
    ENVELOPE_LAMBDA, /* inside the event that a function gets */
};

/* Appends to *out. NO_MEMORY: *out has its former size. */
NODISCARD enum status envelope_write(const struct envelope *envelope, enum envelope_form form,
                                     struct buf *out);
/* Appends the text that the signature is of. Errors are the same. */
NODISCARD enum status envelope_signed_text(const struct envelope *envelope, struct buf *out);
