/* What native clients may do here: the same rights as those of clients of the Kinesis API. Brokers
 * and controllers are not judged, whoever asked them was. */
#pragma once

#include "broker/queue/catalog/catalog.h"
#include "lib/access/keys.h"
#include "proto/net/act_as.h"
#include "proto/route/route.h"

struct doubts;
struct health;
struct keys;
struct shards;

/* Filled in by hand. */
struct judge {
    const struct route *route;
    const struct shards *shards;
    const struct catalog *catalog;
    const struct keys *keys;
    struct rights *rights;
    const struct doubts *doubts;
    const struct health *health; /* the time that policies speak of */
    const struct doors *doors;
};

/* False: it is answered. */
bool judge_call(const struct judge *judge, struct session_call *call);
/* `row` is NULL if there is no queue of this name. False: the call has been rejected. */
bool judge_queue(const struct judge *judge, struct session_call *call, const char *name,
                 const Weir__QueueRow *row, const ProtobufCMessage *request);
/* The same for a call that has waited. Never replies. DENIED or UNAVAILABLE, with `why`. */
NODISCARD enum status judge_queue_again(const struct judge *judge, const struct session_call *call,
                                        const Weir__QueueRow *row, const ProtobufCMessage *request,
                                        char why[RIGHTS_TEXT_BYTES]);
/* The key that judge_queue() has decided, as access_current_key(). NULL: the caller needs none. */
const char *judge_queue_key(const struct judge *judge, const struct session_call *call,
                            const Weir__QueueRow *row);
/* The keys of a message, and of what a read has found. These never reply. DENIED. */
NODISCARD enum status judge_message_key(const struct judge *judge, const struct session_call *call,
                                        const Weir__QueueRow *row, const char *label,
                                        char why[RIGHTS_TEXT_BYTES]);
NODISCARD enum status judge_batches(const struct judge *judge, const struct session_call *call,
                                    uint64_t shard, struct access_batches batches,
                                    struct error *error);
/* Whether a user is shown metrics with this label. */
bool judge_label(const struct judge *judge, const struct session_call *call, const char *label,
                 const char *value);
/* Whether who reads a shard may go on. */
bool judge_reader(const struct judge *judge, const struct session_call *call, uint64_t shard);

/* Who calls, and from where. It borrows `source`. */
struct access_caller judge_caller(const struct judge *judge, const struct session_call *call,
                                  char source[NET_SOURCE_BYTES]);
/* What this broker knows of a name, which it borrows. ARN_QUEUE finds both kinds of queues. */
struct access_resource judge_find(const struct judge *judge, enum arn_kind kind, const char *name);
/* Whether the caller is shown a stream, which may be NULL. `by` is from judge_caller(). */
bool judge_shows(const struct session_call *call, const struct access_caller *by,
                 const struct route_stream *stream);

/* judge_identity.c. For struct session_keys: */
void judge_note_refused(const struct judge *j, struct session *session,
                        const struct session_user *user, const char *refusal);
bool judge_is_revoked(const struct judge *j, struct session *session,
                      const struct certificate *certificate);
bool judge_key_scope(const struct judge *judge, struct session_key_scope *out);
NODISCARD enum status judge_find_key(const struct judge *judge, const struct session_user *user,
                                     const char *date, struct session_key *out);
/* Answers GET_IDENTITY and BROKER_METADATA, after judge_call(). False: it is another method. */
bool judge_called(const struct judge *judge, struct session_call *call);
