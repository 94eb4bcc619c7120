/* Private to controller/rpc: what the calls on topics share.
 *
 *     topics.c         TOPIC_CONTROL
 *     topic_import.c   its action IMPORT
 *     topic_workers.c  what workers read and write
 *     topic_status.c   how far subscribers and streams are behind
 *     topic_secrets.c  the signing key, and passwords */
#pragma once

#include "controller/rpc/internal.h"
#include "controller/state/secret/secret.h"

enum { TOPIC_PAGE_ROWS = 1000, TOPIC_PAGE_BYTES = 2 * 1024 * 1024 };

/* ---- topics.c ---- */

/* A command_answer. */
void topics_acknowledge(struct controller *c, struct session_call *call, struct bytes body);

/* ---- topic_import.c ---- */

/* Replies. It needs a cluster key. */
void topics_import(struct controller *c, struct session_call *call, const Weir__TopicControl *in);

/* ---- topic_status.c: these fill in the fields of status ---- */

void topics_stream_status(struct controller *c, Weir__TopicStream *stream);
/* `trouble` is borrowed for this turn of the loop. */
void topics_subscription_status(struct controller *c, const Weir__TopicRow *topic,
                                Weir__SubscriptionInfo *info);

/* ---- topic_secrets.c ---- */

/* Begins to create the first signing key, if there are topics. */
void topics_ensure_key(struct controller *c);
/* Replies. This and topics_prepare_subscription() need a cluster key. */
void topics_rotate_key(struct controller *c, struct session_call *call,
                       ProtobufCBinaryData request);

struct new_subscription {
    Weir__SubscriptionRow row;
    uint8_t id[DB_SUBSCRIPTION_ID_BYTES], sealed[SECRET_SEALED_MAX];
};
/* Adds the id and the fingerprint, and seals the password. INVALID: that is too long.
 * With `in_order` the id begins like the fingerprint, so rows that come by rising fingerprint fill the
 * pages of both their indexes one after another. 98 of its bits stay random. */
NODISCARD enum status topics_prepare_subscription(const struct controller *c,
                                                  const Weir__SubscriptionRow *given, bool in_order,
                                                  struct new_subscription *out);

/* False: our cluster key does not open it. The password is opened in its place. */
bool topics_open_key(const struct controller *c, const Weir__TopicSigningKey *key,
                     char out[SECRET_PEM_BYTES]);
bool topics_open_password(const struct controller *c, Weir__SubscriptionRow *row);
