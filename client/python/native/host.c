/* Exits and forks that skip Python's hooks. */
#include "client/python/native/native.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum { EXIT_WAIT_MS = 30000, KILL_WAIT_MS = 2000, STEP_MS = 5, YIELDS = 4 };

struct host host;

struct watched {
    struct list node;
    struct weir_producer *producer;
};

static pthread_mutex_t watched_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list all_watched = {&all_watched, &all_watched};

void host_reset(void)
{
    CHECK(pthread_mutex_init(&watched_lock, NULL) == 0);
    list_init(&all_watched);
    host.pending = 0;
}

/* ---- exits ---- */

static void ignore_flush(const struct weir_flush_result *Py_UNUSED(result),
                         const struct weir_error *Py_UNUSED(error), void *Py_UNUSED(context))
{
}

/* Ends the lingering of batches. exit() may come from a signal handler, so it waits for no lock. */
static void begin_flushes(void)
{
    if (host.pending > 0 && pthread_mutex_trylock(&watched_lock) == 0) {
        LIST_FOR_EACH (node, &all_watched) {
            struct weir_producer *producer = CONTAINER_OF(node, struct watched, node)->producer;
            enum weir_status status =
                weir_producer_flush_within_async(producer, 0, ignore_flush, NULL);
            (void)status; /* what stays pending is reported */
        }
        (void)pthread_mutex_unlock(&watched_lock);
    }
}

/* Safe in a signal handler. */
static void await_pending(int most_ms, size_t failed_before)
{
    static const char text[] = "weir: the process ends before all records were acknowledged, and "
                               "some may be lost. Call flush() or close() first\n";
    for (int ms = 0; ms < most_ms && host.pending > 0; ms += STEP_MS) {
        (void)poll(NULL, 0, STEP_MS);
    }
    if (host.pending > 0 || host.failed != failed_before) {
        ssize_t written = write(STDERR_FILENO, text, sizeof(text) - 1);
        (void)written;
    }
}

static void flush_all(int most_ms)
{
    size_t failed = host.failed;
    begin_flushes();
    await_pending(most_ms, failed);
}

/* uWSGI ends the interpreter in an exit handler that comes after this one and OpenSSL's. By then
 * libweir's threads stand still, and Python's own handlers cannot flush. */
static void on_c_exit(void)
{
    flush_all(EXIT_WAIT_MS);
    host.has_exited = true;
}

static void on_terminate(int number)
{
    await_pending(KILL_WAIT_MS, host.failed);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static PyObject *before_exit(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    flush_all(KILL_WAIT_MS);
    return none();
}

/* Whether the package may wrap os._exit() and handle SIGTERM. */
static bool may_hook_exits(void)
{
    static const char *const off[] = {"0", "false", "no", "off"};
    const char *value = getenv("WEIR_EXIT_HOOKS");
    for (size_t i = 0; value != NULL && i < sizeof(off) / sizeof(*off); i++) {
        if (strcasecmp(value, off[i]) == 0) {
            return false;
        }
    }
    return true;
}

static PyObject *hooks_exits(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(may_hook_exits());
}

bool host_watch(struct weir_producer *producer)
{
    static bool is_registered;
    struct sigaction action;
    struct watched *watched = malloc(sizeof(*watched));
    if (watched == NULL) {
        return false;
    }
    watched->producer = producer;
    (void)pthread_mutex_lock(&watched_lock);
    list_push(&all_watched, &watched->node);
    (void)pthread_mutex_unlock(&watched_lock);
    is_registered = is_registered || atexit(on_c_exit) == 0;
    /* Python does not see this handler, so a program's own replaces it. Process 1 ignores the signal. */
    if (may_hook_exits() && getpid() != 1 && sigaction(SIGTERM, NULL, &action) == 0 &&
        action.sa_handler == SIG_DFL) {
        (void)signal(SIGTERM, on_terminate);
    }
    return true;
}

void host_forget(struct weir_producer *producer)
{
    (void)pthread_mutex_lock(&watched_lock);
    LIST_FOR_EACH (node, &all_watched) {
        struct watched *watched = CONTAINER_OF(node, struct watched, node);
        if (watched->producer == producer) {
            list_remove(node);
            free(watched);
            break;
        }
    }
    (void)pthread_mutex_unlock(&watched_lock);
}

/* ---- forks ---- */

/* A child of uWSGI's first process inherits the GIL as it is. Suppose that our thread has a line to log, and
 * waits for the GIL, which that idle process never releases. The next worker would then wait for ever to hand
 * the GIL to that thread, which it does not have. So such threads get their turn before the fork. */
static pid_t yielding_process;
static _Thread_local bool has_taken_gil;
static _Thread_local PyGILState_STATE gil_before;

static void before_fork(void)
{
    has_taken_gil = getpid() == yielding_process && Py_IsInitialized();
    if (has_taken_gil) {
        gil_before = PyGILState_Ensure();
        for (int i = 0; i < YIELDS; i++) {
            PyThreadState *thread = PyEval_SaveThread();
            (void)poll(NULL, 0, STEP_MS);
            PyEval_RestoreThread(thread);
        }
    }
}

static void after_fork(void)
{
    if (has_taken_gil) {
        PyGILState_Release(gil_before);
    }
}

/* After a client was opened, so that before_fork() runs before libweir takes its locks. */
static PyObject *yield_before_forks(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    if (yielding_process == 0 && pthread_atfork(before_fork, after_fork, after_fork) != 0) {
        return PyErr_NoMemory();
    }
    yielding_process = getpid();
    return none();
}

PyMethodDef host_functions[] = {
    {"before_exit", before_exit, METH_NOARGS, NULL},
    {"hooks_exits", hooks_exits, METH_NOARGS, NULL},
    {"yield_before_forks", yield_before_forks, METH_NOARGS, NULL},
    {0},
};
