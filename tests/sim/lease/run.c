/* One run of weir-lease-sim: a minute of faults, then quiet. */
#include "tests/sim/lease/world.h"

/* Everything begins again where the operator says. */
static void reset(struct world *w)
{
    Weir__LeasePosition position = WEIR__LEASE_POSITION__INIT;
    Weir__AppControl control = WEIR__APP_CONTROL__INIT;
    Weir__CmdAppControl cmd = WEIR__CMD_APP_CONTROL__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    char app[] = "app";
    position.type = rng_once_in(&w->rng, 2) ? WEIR__LEASE_POSITION_TYPE__LEASE_LATEST
                                            : WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON;
    control.action = WEIR__APP_CONTROL__ACTION__RESET;
    control.application = app;
    control.position = &position;
    cmd.control = &control;
    command.kind_case = WEIR__COMMAND__KIND_APP_CONTROL;
    command.app_control = &cmd;
    command_later(w, &command, NULL);
    w->resets++;
    note(w, "a reset");
}

static void faults(struct world *w)
{
    workers_faults(w);
    if (w->now_ms >= w->reshard_ms) {
        w->reshard_ms = w->now_ms + rng_between(&w->rng, 1000, 15000);
        world_split_or_merge(w);
        world_expire_shard(w);
    }
    if (w->active && w->now_ms >= w->reset_ms) {
        w->reset_ms = UINT64_MAX;
        reset(w);
    }
}

void world_run(struct world *w)
{
    world_open(w);
    workers_open(w);
    while (w->now_ms < FAULTS_MS + QUIET_MS) {
        w->now_ms += STEP_MS;
        w->quiet = w->now_ms > FAULTS_MS;
        if (!w->quiet) {
            faults(w);
        }
        if (w->now_ms >= w->change_ms && (!w->quiet || !w->active)) {
            controller_change(w);
        }
        mail_run(w);
        commands_run(w, false);
        workers_run(w);
        controller_tick(w);
        if (w->now_ms % 100 == 0) {
            check_time(w);
        }
    }
    check_end(w);
}
