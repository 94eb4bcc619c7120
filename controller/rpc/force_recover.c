/* FORCE_RECOVER: whether an administrator may give up what a shard's other replicas have. */
#include "controller/active/cluster/cluster.h"
#include "controller/rpc/internal.h"

/* NULL: it may. */
static const char *objection(const Weir__LeaderControl *in, const struct db_shard *row,
                             const struct copies *copies, enum risk_level level)
{
    uint32_t at = db_config_find(&row->cfg, in->broker);
    enum copy_state survivor = at < copies->count ? copies->state[at] : COPY_MISSING;
    if (!in->accept_loss) {
        return "records that are only on the other replicas will be lost permanently: confirm with "
               "--accept-loss";
    }
    if (survivor == COPY_MISSING || survivor == COPY_DISK_GONE) {
        return "that broker has no replica of the shard, or has lost its disk";
    }
    if (level < RISK_STOPPED) {
        return "a majority of the shard's replicas is there: it needs no forced recovery";
    }
    if (survivor == COPY_OFFLINE) {
        return "that broker is not there, or its disk has failed";
    }
    if (!in->insist && level == RISK_STOPPED) {
        return "a majority of the shard's replicas may come back: their disks are not known to be "
               "lost. Start those brokers, or pass --insist if they are lost";
    }
    return NULL;
}

static void answer(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__leader_moved__descriptor);
}

void handle_force_recover(struct controller *c, struct session_call *call, Weir__LeaderControl *in)
{
    const struct db_shard *row = shard_for_call(c, call, in->stream, in->shard);
    if (row == NULL) {
        return;
    }
    struct error error;
    struct copies copies;
    struct risk risk;
    if (copies_assess(c, row, &copies, &risk, &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
        return;
    }
    const char *why = objection(in, row, &copies, risk.level);
    if (why != NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "%s", why);
        return;
    }
    Weir__ReplicaId survivor;
    weir__replica_id__init(&survivor);
    survivor.broker = in->broker;
    survivor.disk_gen = row->cfg.voter[db_config_find(&row->cfg, in->broker)].disk_gen;
    Weir__CmdForceRecover force;
    weir__cmd_force_recover__init(&force);
    force.shard = row->id;
    force.epoch = row->epoch;
    force.survivor = &survivor;
    Weir__Command command = COMMAND(FORCE_RECOVER, force_recover, &force);
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer);
}
