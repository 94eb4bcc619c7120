/* What can be lost next (lib/risk/risk.h), as findings. Only risks_get() does I/O. */
#pragma once

#include "apps/status/judge.h"
#include "base/arena.h"
#include "lib/risk/risk.h"
#include "proto/schema/risk.pb-c.h"

/* Asks the active controller, and blocks. *out is in the arena, or NULL with an error. UNSUPPORTED:
 * the controller is of release 1.0 or older. */
NODISCARD enum weir_status risks_get(struct weir_client *client, uint32_t timeout_ms,
                                     struct arena *arena, Weir__Risks **out,
                                     struct weir_error *error);

/* Controllers have no zone of their own: each is in that of the brokers on its host, if any. */
struct risk risks_of_controllers(const struct weir_cluster *cluster);

/* Whether all that the broker stores could be rebuilt from others. False if `risks` is NULL. */
bool risks_allow_wipe(const Weir__Risks *risks, const struct weir_cluster *cluster,
                      uint32_t broker);

/* judge_cluster(), with the causes and the advice that need `risks`, which may be NULL. */
void judge_cluster_at_risk(struct judge *judge, const struct weir_cluster *cluster,
                           const Weir__Risks *risks, uint64_t now_ms);
/* Two of its parts. */
void judge_risks(struct judge *judge, const struct weir_cluster *cluster, const Weir__Risks *risks);
void judge_placement(struct judge *judge, const struct weir_cluster *cluster,
                     const Weir__Risks *risks);
