/* What answers the calls and messages of calls.def.
 *
 * The dispatcher (controller/rpc/dispatch.c) has unpacked the message and frees it afterwards, has
 * refused what does not parse, and has sent callers of ACTIVE calls to the active controller. A
 * handler replies, now or later; it may change the message, and keeps nothing of it. */
#pragma once

#include "controller/context/calls.def"
#include "controller/context/context.h"
#include "proto/schema/archive.pb-c.h"
#include "proto/schema/balance.pb-c.h"
#include "proto/schema/compaction.pb-c.h"
#include "proto/schema/definition.pb-c.h"
#include "proto/schema/erasure.pb-c.h"
#include "proto/schema/escrow.pb-c.h"
#include "proto/schema/flow.pb-c.h"
#include "proto/schema/history.pb-c.h"
#include "proto/schema/identity.pb-c.h"
#include "proto/schema/kafka_groups.pb-c.h"
#include "proto/schema/keyring.pb-c.h"
#include "proto/schema/lease.pb-c.h"
#include "proto/schema/life.pb-c.h"
#include "proto/schema/monitor.pb-c.h"
#include "proto/schema/moves.pb-c.h"
#include "proto/schema/queue_rows.pb-c.h"
#include "proto/schema/raft.pb-c.h"
#include "proto/schema/registry.pb-c.h"
#include "proto/schema/rejected.pb-c.h"
#include "proto/schema/rights.pb-c.h"
#include "proto/schema/risk.pb-c.h"
#include "proto/schema/scram.pb-c.h"
#include "proto/schema/service.pb-c.h"
#include "proto/schema/space.pb-c.h"
#include "proto/schema/table.pb-c.h"
#include "proto/schema/team.pb-c.h"
#include "proto/schema/usage.pb-c.h"

#define DECLARE(method, who, handler, Type, type) \
    void handle_##handler(struct controller *c, struct session_call *call, Weir__##Type *in);
CONTROLLER_CALLS(DECLARE)
#undef DECLARE

#define DECLARE(method, handler, Type, type) \
    void handle_##handler(struct controller *c, struct client *client, Weir__##Type *in);
CONTROLLER_MESSAGES(DECLARE)
#undef DECLARE
