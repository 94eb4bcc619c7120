/* The callers and resources of native calls, for lib/access. The loop's thread only. */
#pragma once

#include "controller/context/context.h"
#include "lib/access/access.h"
#include "proto/net/act_as.h"

/* A version of the rights since which no key's policy or grants have changed, as of the last
 * rights_now(). */
uint64_t rights_keys_since(const struct controller *c);

/* Who calls and from where. It borrows `source`. The cluster's settings must be loaded. */
struct access_caller rights_caller_of(struct controller *c, const struct session_call *call,
                                      char source[NET_SOURCE_BYTES]);

/* These borrow `name`, and the metadata until the next entry is applied. The resource need not exist.
 * If the arena has failed, it must not be decided on. */
struct access_resource rights_stream(const struct controller *c, const char *name);
struct access_resource rights_queue(const struct controller *c, const char *name,
                                    const Weir__QueueRow *row);
struct access_resource rights_user(struct controller *c, const char *name, struct arena *arena);
/* Of any kind; ARN_QUEUE finds both kinds of queues. */
struct access_resource rights_resource(const struct controller *c, enum arn_kind kind,
                                       const char *name, struct arena *arena);

/* The source of a store of rejected records, and the rule by which it is read. False: it is deleted. */
bool rights_rejected_source(const struct controller *c, uint32_t stream, uint64_t queue,
                            struct arena *arena, struct access_resource *out,
                            enum access_rule *out_rule);
bool rights_read_rejected(struct controller *c, const struct session_call *call, uint32_t stream,
                          uint64_t queue);

/* Whether the caller would be allowed. Only users may not be. */
bool rights_probe(struct controller *c, const struct session_call *call, enum access_rule rule,
                  struct access_resource resource);
bool rights_see_application(struct controller *c, const struct session_call *call,
                            const char *name);
/* One of Kafka's groups. */
bool rights_see_group(struct controller *c, const struct session_call *call, const char *name);
/* Whether the caller has a user certificate from before the upgrade to 2.0, whose name the cluster has
 * not stored yet. A renewal would have none of its permissions. */
bool rights_lack_certificate_name(struct controller *c, const struct session_call *call);
/* `name` is "*" for all teams. */
bool rights_see_team(struct controller *c, const struct session_call *call, const char *name);
/* `team` is "" for the usage that belongs to no team. */
bool rights_see_usage(struct controller *c, const struct session_call *call, const char *team);

/* requests.c of controller/gateway: how sessions find signing keys. */
extern const struct session_keys controller_session_keys;
