/* Permissions of Kafka's clients. lib/access says what an operation requires; a handler presents each
 * topic or group that its request names, once, and answers a refusal with the error that it gets.
 *
 * A handler cannot forget that. Names lead to streams only here. A request that has been allowed
 * nothing cannot call the controllers, and one that has decided nothing cannot report a success:
 * its connection is closed instead (guard.c).
 *
 * Nothing here responds. Refusals and changes enter the audit log. The loop's thread only. */
#pragma once

#include "broker/kafka/part.h"
#include "lib/access/keys.h"

/* ---- streams: TOPIC_AUTHORIZATION_FAILED, whether or not they exist ---- */

/* If it is allowed, but no topic: UNKNOWN_TOPIC_OR_PARTITION. *out is NULL after an error, and else
 * valid until the metadata change. */
NODISCARD enum kafka_error kafka_authorize_topic(struct kafka_request *r, enum access_rule rule,
                                                 struct bytes name,
                                                 const struct route_stream **out);
/* For one that was found by its topic ID, or for a second rule. */
NODISCARD enum kafka_error kafka_authorize_stream(struct kafka_request *r, enum access_rule rule,
                                                  const struct route_stream *stream);
/* For one that need not exist, or be a topic. */
NODISCARD enum kafka_error kafka_authorize_name(struct kafka_request *r, enum access_rule rule,
                                                struct bytes name);

/* The rule for a request that shows offsets, but no record. As in Kafka, whoever may describe the topic
 * may send it, and so may whoever meets `of_readers`. A refusal names the lesser permission. */
enum access_rule kafka_rule_for_offsets(struct kafka_request *r, enum access_rule of_readers,
                                        struct bytes name);

/* Before a request that has waited gives out data: the access key, the session and the policies
 * again. NOT_LEADER_OR_FOLLOWER, after which clients retry: the session has ended, or this broker
 * cannot check permissions now. */
NODISCARD enum kafka_error kafka_authorize_again(struct kafka_request *r, enum access_rule rule,
                                                 const struct route_stream *stream);
/* The former KMS keys that these batches of the stream were written under. */
NODISCARD enum kafka_error kafka_authorize_batches(struct kafka_request *r,
                                                   const struct route_stream *stream,
                                                   struct access_batches batches);

/* Whether Metadata lists it. Leaves no trace. */
bool kafka_shows_stream(struct kafka_request *r, const struct route_stream *stream);
/* The same for a name that the client asked for. Most clients give up there, so a refusal enters the
 * audit log. After 1,000 refusals, the request's other names are refused too. */
bool kafka_shows_name(struct kafka_request *r, struct bytes name);

/* ---- groups: GROUP_AUTHORIZATION_FAILED ---- */

NODISCARD enum kafka_error kafka_authorize_group(struct kafka_request *r, enum access_rule rule,
                                                 struct bytes group);
/* Notes an allowed OffsetCommit from outside its group as a change, since tools reset offsets in
 * that way. Consumers that assign partitions themselves commit so all the time, so only the first of
 * a connection's run of commits is noted. */
void kafka_note_outside_commit(struct kafka_request *r, const char *group);

/* ---- whether it would be allowed, for lists; these leave no trace ---- */

bool kafka_probe_stream(struct kafka_request *r, enum access_rule rule,
                        const struct route_stream *stream);
bool kafka_probe_group(struct kafka_request *r, enum access_rule rule, struct bytes group);

/* Who the caller is, for the controllers' events. It lives until the connection logs in again. */
const char *kafka_principal(const struct kafka_request *r);

/* Why the last refusal was made, in the request's arena; NULL: there was none. */
static inline const char *kafka_refusal(const struct kafka_request *r)
{
    return r->access.refusal;
}
