/* Kafka's groups as one more kind of consumer. The functions that take a probe block; any thread. */
#pragma once

#include "apps/status/description.h"
#include "client/admin/kafka_groups.h"

/* One KAFKA_GROUP_CONTROL, with Kafka's errors as statuses and sentences: NOT_FOUND, IN_USE (it has
 * members), INVALID. A list is empty if the controllers know no groups, or the certificate sees none. *out is in the arena. */
WEIR_NODISCARD enum weir_status groups_ask(const struct probe *probe, Weir__KafkaGroupControl *call,
                                           struct arena *arena, const Weir__KafkaGroupReply **out,
                                           struct weir_error *error);
/* The same for a call that has only an action and a name. */
WEIR_NODISCARD enum weir_status groups_read(const struct probe *probe,
                                            Weir__KafkaGroupControl__Action action,
                                            const char *name, struct arena *arena,
                                            const Weir__KafkaGroupReply **out,
                                            struct weir_error *error);
/* Always IN_USE. */
enum weir_status group_refuse_members(const char *name, struct weir_error *error);

/* Its name is the label, and its leases are its partitions. */
struct weir_app group_as_app(const Weir__KafkaPositions *positions);

/* As description_get(). A partition is a lease, with Kafka's offset, or at LATEST without any. Its
 * lag is the controller's, until group_lags_work_out() has asked the leaders. */
WEIR_NODISCARD enum weir_status description_of_group(const struct probe *probe, const char *name,
                                                     struct description *d,
                                                     struct weir_error *error);
void group_lags_work_out(const struct probe *probe, struct description *d);

/* The end of the leases from `first` on that are of the same stream. */
size_t group_topic_end(const struct description *d, size_t first);
