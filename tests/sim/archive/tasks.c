#include "tests/sim/archive/world.h"

enum { STACK_BYTES = 256 * 1024 };

static ucontext_t scheduler;
static struct task *starting;

static void run_task(void)
{
    struct task *task = starting;
    worker_run(task);
    task->is_running = false;
}

static void prepare(struct task *task)
{
    task->stack = task->stack != NULL ? task->stack : malloc(STACK_BYTES);
    CHECK(task->stack != NULL && getcontext(&task->context) == 0);
    task->context.uc_stack = (stack_t){.ss_sp = task->stack, .ss_size = STACK_BYTES};
    task->context.uc_link = &scheduler;
    makecontext(&task->context, run_task, 0);
    task->is_running = true;
    task->is_killed = false;
    starting = task;
}

void task_step(struct task *task)
{
    if (!task->is_running) {
        prepare(task);
    }
    CHECK(swapcontext(&scheduler, &task->context) == 0);
}

void task_kill(struct task *task)
{
    task->is_killed = true;
    while (task->is_running) {
        task_step(task);
    }
}

static bool goes_wrong(const struct task *task)
{
    return task != NULL && !world.is_quiet && once_in(world.fault_odds);
}

/* False: the message is lost. */
static bool travel(struct task *task, struct error *error)
{
    if (task != NULL && !task->is_killed && !world.is_quiet && once_in(6)) {
        CHECK(swapcontext(&task->context, &scheduler) == 0);
    }
    if (task != NULL && (task->is_killed || goes_wrong(task))) {
        (void)error_set(error, STATUS_UNAVAILABLE, "no response");
        return false;
    }
    return true;
}

bool task_send(struct task *task, struct error *error)
{
    return travel(task, error);
}

enum status task_receive(struct task *task, enum status status, struct error *error)
{
    if (status != STATUS_OK) {
        (void)error_set(error, status, "%s", status_text(status));
    }
    return travel(task, error) ? status : STATUS_UNAVAILABLE;
}

bool task_is_delayed(const struct task *task)
{
    return goes_wrong(task);
}
