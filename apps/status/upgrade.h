/* How far an upgrade has come, for `weirctl upgrade` and health. */
#pragma once

#include "apps/status/judge.h"
#include "base/arena.h"
#include "proto/schema/upgrade.pb-c.h"

#define UPGRADE_STAGE(name) WEIR__UPGRADE_STATUS__STAGE__##name

/* Asks the active controller, and blocks. *out is in the arena. */
NODISCARD enum weir_status upgrade_status_get(struct weir_client *client, uint32_t timeout_ms,
                                              struct arena *arena, Weir__UpgradeStatus **out,
                                              struct weir_error *error);

/* Asks for `weirctl upgrade finish` if all servers are upgraded and it will not finish by itself. */
void judge_upgrade(struct judge *judge, const Weir__UpgradeStatus *status);
