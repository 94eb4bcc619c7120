/* Keeps a run within its share of the worker (docs/decisions/0055-budgets.md). Nothing here changes a
 * result: a run spills sooner, waits, or fails and starts again from its checkpoint. */
#include <inttypes.h>

#include "apps/analytics/server/run.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "lib/sql/store/pager.h"

enum {
    CLAIM_MS = 20,
    STOP_GRACE_MS = 3000, /* for a task to reach a checkpoint by itself */
};

static uint64_t claim(struct run *run, enum resource resource, uint64_t used, uint64_t wanted)
{
    struct server *server = run->runner->task->server;
    (void)pthread_mutex_lock(&server->shares_lock);
    uint64_t most =
        shares_claim(&server->shares[resource], &run->tenancy.shares[resource], used, wanted);
    (void)pthread_mutex_unlock(&server->shares_lock);
    return most;
}

static bool refuse(struct error *error, const char *what, uint64_t most, enum resource resource)
{
    (void)error_set(error, STATUS_TOO_LARGE,
                    "%s more than %" PRIu64 " MiB, its share of the worker's %s", what, most >> 20,
                    resource == RESOURCE_MEMORY ? "total-memory" : "total-scratch");
    return false;
}

bool tenancy_may_take(void *context, size_t bytes, struct error *error)
{
    struct run *run = context;
    /* What is refused must not push others aside. */
    uint64_t most = claim(run, RESOURCE_MEMORY, run->tenancy.shares[RESOURCE_MEMORY].used, bytes);
    if (most < bytes) {
        return refuse(error, "its plan and tables need", most, RESOURCE_MEMORY);
    }
    (void)claim(run, RESOURCE_MEMORY, bytes, bytes);
    return true;
}

static bool claim_memory(struct run *run, struct flow *flow, struct error *error)
{
    uint64_t fixed = run->text.plan->arena.taken + run->tenancy.table_bytes;
    uint64_t most = claim(run, RESOURCE_MEMORY, fixed + flow->used + pager_bytes(flow->pager),
                          fixed + run->runner->task->server->limits.memory);
    if (most < fixed) {
        return refuse(error, "its plan and tables need", most, RESOURCE_MEMORY);
    }
    flow->limit = max_u64(most - fixed, TASK_MEMORY_MIN);
    if (flow->used > flow->limit) {
        return refuse(error, "it restarts to spill its state, which takes", most, RESOURCE_MEMORY);
    }
    flow->pager->budget = flow->limit - flow->used;
    return true;
}

/* The file has a place for every page, and never shrinks. */
static bool claim_scratch(struct run *run, const struct pager *pager, struct error *error)
{
    uint64_t used = pager_spilled_bytes(pager) > 0 ? pager->count * PAGE_BYTES
                                                   : run->tenancy.shares[RESOURCE_SCRATCH].used;
    uint64_t most = claim(run, RESOURCE_SCRATCH, used, used);
    return used <= most || refuse(error, "its state on disk takes", most, RESOURCE_SCRATCH);
}

static void on_work(void *context)
{
    struct run *run = context;
    struct tenancy *tenancy = &run->tenancy;
    struct flow *flow = &run->text.plan->flow;
    struct error error;
    uint64_t now_ms = clock_steady_ms();
    if (now_ms < tenancy->claim_at_ms) {
        return;
    }
    tenancy->claim_at_ms = now_ms + CLAIM_MS;
    if (tenancy->give_up_ms == 0 && atomic_load(&run->runner->task->stop)) {
        tenancy->give_up_ms = now_ms + STOP_GRACE_MS;
    }
    if (tenancy->give_up_ms != 0 && now_ms > tenancy->give_up_ms) {
        flow_fail(flow, "it was stopped in the middle of its work");
    } else if (!claim_memory(run, flow, &error) || !claim_scratch(run, flow->pager, &error)) {
        flow_fail(flow, "%s", error.text);
    }
}

static void on_heavy_row(void *context, bool begins)
{
    struct run *run = context;
    struct tenancy *tenancy = &run->tenancy;
    struct task_thread *task = run->runner->task;
    struct turnstile *turnstile = &task->server->heavy_rows;
    if (!begins && --tenancy->heavy_depth == 0) {
        turnstile_leave(turnstile, &tenancy->ticket);
    } else if (begins && tenancy->heavy_depth++ == 0 &&
               !turnstile_enter(turnstile, &tenancy->ticket, task->app, &task->stop)) {
        flow_fail(&run->text.plan->flow, "it was stopped in the middle of its work");
    }
}

void tenancy_begin(struct run *run)
{
    struct server *server = run->runner->task->server;
    run->tenancy.host = (struct flow_host){on_work, on_heavy_row, run};
    (void)pthread_mutex_lock(&server->shares_lock);
    for (int i = 0; i < RESOURCES; i++) {
        shares_join(&server->shares[i], &run->tenancy.shares[i], run->runner->task->app);
    }
    (void)pthread_mutex_unlock(&server->shares_lock);
}

void tenancy_tend(struct run *run)
{
    struct flow *flow = &run->text.plan->flow;
    on_work(run);
    if (!pager_trim(flow->pager)) {
        flow_fail(flow, "its state does not fit into memory: %s", flow->pager->error);
    }
}

void tenancy_end(struct run *run)
{
    struct server *server = run->runner->task->server;
    (void)pthread_mutex_lock(&server->shares_lock);
    for (int i = 0; i < RESOURCES; i++) {
        shares_leave(&server->shares[i], &run->tenancy.shares[i]);
    }
    (void)pthread_mutex_unlock(&server->shares_lock);
}
