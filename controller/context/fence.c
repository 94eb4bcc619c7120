#include "controller/context/fence.h"

#include <string.h>

#include "lib/delivery/spec/target.h"
#include "proto/schema/site_rules.h"

/* Only what keeps the cluster running and readable passes, so a new kind of command is refused. */
static bool passes_fence(Weir__Site__Fence fence, const Weir__Command *command)
{
    switch ((int)command->kind_case) {
    case WEIR__COMMAND__KIND_REGISTER_BROKER:
    case WEIR__COMMAND__KIND_BROKER_DOWN:
    case WEIR__COMMAND__KIND_BROKER_CONTROL:
    case WEIR__COMMAND__KIND_LOW_DISKS:
    case WEIR__COMMAND__KIND_HELD_SHARDS:
    case WEIR__COMMAND__KIND_ELECTING:
    case WEIR__COMMAND__KIND_ACTIVE:
    case WEIR__COMMAND__KIND_STABLE:
    case WEIR__COMMAND__KIND_PREFER:
    case WEIR__COMMAND__KIND_REPLICAS_MADE:
    case WEIR__COMMAND__KIND_MOVE_BEGIN:
    case WEIR__COMMAND__KIND_MOVE_JOIN:
    case WEIR__COMMAND__KIND_MOVE_END:
    case WEIR__COMMAND__KIND_REBALANCED:
    case WEIR__COMMAND__KIND_BALANCE:
    case WEIR__COMMAND__KIND_FORCE_RECOVER:
    case WEIR__COMMAND__KIND_SKIP_DAMAGE:
    case WEIR__COMMAND__KIND_SHARDS_SEALED:
    case WEIR__COMMAND__KIND_SHARDS_DROPPED:
    case WEIR__COMMAND__KIND_STREAM_SETTLED:
    case WEIR__COMMAND__KIND_ALLOCATE_PRODUCERS:
    case WEIR__COMMAND__KIND_LEASE_GONE:
    case WEIR__COMMAND__KIND_LEASE_CHANGE:
    case WEIR__COMMAND__KIND_TOKEN_KEY:
    case WEIR__COMMAND__KIND_KEY_USES:
    case WEIR__COMMAND__KIND_RESEAL:
    case WEIR__COMMAND__KIND_VERSION_REACHED:
    case WEIR__COMMAND__KIND_ORIGIN:
    case WEIR__COMMAND__KIND_NOTED:
    case WEIR__COMMAND__KIND_FLOWS:
    case WEIR__COMMAND__KIND_USAGE:
    case WEIR__COMMAND__KIND_SITE:
        return true;
    case WEIR__COMMAND__KIND_KAFKA_GROUPS:
        return command->kafka_groups->store != NULL;
    case WEIR__COMMAND__KIND_QUEUE:
        return command->queue->escrow != NULL;
    case WEIR__COMMAND__KIND_DEFINITION: /* the store's address or keys may need correcting */
        return strcmp(command->definition->control->definition->kind, TARGET_KIND) == 0;
    case WEIR__COMMAND__KIND_ARCHIVE: /* after a restore of its controllers it needs a line to read */
        if (fence == SITE_FENCE(STANDBY) || fence == SITE_FENCE(DRILL)) {
            return command->archive->control == NULL; /* so a drill is never adopted */
        }
        return fence != SITE_FENCE(REPLACED) || command->archive->line != 0;
    case WEIR__COMMAND__KIND_KEY_CREATE: /* an outage of the store must not keep a leaked key valid */
    case WEIR__COMMAND__KIND_KEY_ENABLE:
    case WEIR__COMMAND__KIND_KEY_DELETE:
        return fence == SITE_FENCE(BEHIND);
    case WEIR__COMMAND__KIND_RIGHTS: /* a drill and a replaced site show records to administrators */
        return fence == SITE_FENCE(BEHIND) || fence == SITE_FENCE(STANDBY) ||
               (fence != SITE_FENCE(SWITCHING) && command->rights->n_rows > 0 &&
                command->rights->rows[0]->kind == WEIR__RIGHTS_ROW__KIND__CERTIFICATE);
    case WEIR__COMMAND__KIND_BOOTSTRAP: /* as these rights, what every new cluster gives itself */
    case WEIR__COMMAND__KIND_RING:
        return fence == SITE_FENCE(STANDBY);
    default:
        return false;
    }
}

/* A80: consumers store how far they are. */
static bool passes_draining(const Weir__Command *command)
{
    switch ((int)command->kind_case) {
    case WEIR__COMMAND__KIND_LEASE_CHECKPOINT:
    case WEIR__COMMAND__KIND_KAFKA_GROUPS:
    case WEIR__COMMAND__KIND_TABLE_WRITES: /* KCL's checkpoints */
        return true;
    case WEIR__COMMAND__KIND_QUEUE:
        return command->queue->topic != NULL && command->queue->topic->cursors != NULL;
    default:
        return false;
    }
}

/* A81: a new leader would append to its log, and the final state would lack a new setting. */
static bool disturbs_frozen(const Weir__Command *command, bool is_handed)
{
    switch ((int)command->kind_case) {
    case WEIR__COMMAND__KIND_ELECTING:
    case WEIR__COMMAND__KIND_ACTIVE:
    case WEIR__COMMAND__KIND_MOVE_BEGIN:
    case WEIR__COMMAND__KIND_MOVE_JOIN:
    case WEIR__COMMAND__KIND_MOVE_END:
    case WEIR__COMMAND__KIND_FORCE_RECOVER:
    case WEIR__COMMAND__KIND_SKIP_DAMAGE:
        return true;
    case WEIR__COMMAND__KIND_DEFINITION: /* the claim may need new keys for the store */
        return !is_handed;
    default:
        return false;
    }
}

static bool passes_handover(const Weir__ClusterSettings *settings, const Weir__Command *command)
{
    bool passes =
        passes_fence(site_fence(settings), command) &&
        (command->kind_case != WEIR__COMMAND__KIND_ARCHIVE || command->archive->control == NULL);
    return site_handover_has_reached(settings, SITE_HANDOVER(FROZEN))
               ? passes && !disturbs_frozen(command, site_was_handed_over(settings))
               : passes || passes_draining(command);
}

const char *fence_refusal(const Weir__ClusterSettings *settings, const Weir__Command *command)
{
    const char *text = site_refusal(settings);
    if (text == NULL) {
        return NULL;
    }
    bool passes = site_handover(settings) != NULL ? passes_handover(settings, command)
                                                  : passes_fence(site_fence(settings), command);
    return passes ? NULL : text;
}
