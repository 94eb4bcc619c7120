/* A worker holds the IDs of streams and definitions, which mean something else in metadata of another
 * origin. So it stays with the first origin that it sees, and with later restores of that once
 * the brokers have accepted them. It stores none of those IDs, so it need not store the origin. */
#include <unistd.h>

#include "apps/worker/internal.h"
#include "base/clock.h"
#include "base/trace.h"
#include "client/handle/handle.h"
#include "lib/process/start_over.h"

enum { EXIT_RESTART = 75, LOG_EVERY_MS = 10000 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct origin known;
static uint64_t log_at_ms;

static void on_metadata(struct origin origin)
{
    (void)pthread_mutex_lock(&lock);
    known = origin_accepts(known, origin) ? origin : known;
    (void)pthread_mutex_unlock(&lock);
}

static bool admits(const char *controller, const Weir__Standing *standing)
{
    struct origin offered = origin_from_message(standing->origin);
    (void)pthread_mutex_lock(&lock);
    if (origin_given_up(known, standing->given_up, standing->n_given_up) != NULL) {
        trace(TRACE_WARNING, "worker", "the site has started over, and so does this worker");
        process_start_again();
    }
    bool is_restoring = offered.restore == ORIGIN_RESTORING || standing->is_unconfirmed;
    bool fits = !is_restoring && origin_accepts(known, offered);
    if (!fits && !is_restoring && standing->is_recorded && standing->is_in_use &&
        offered.founding != known.founding && offered.restore >= known.restore) {
        /* Brokers have accepted it. An orderly stop would write checkpoints under the old IDs. */
        trace(TRACE_ERROR, "worker",
              "%s runs a cluster of another origin: start this worker again to join it",
              controller);
        _exit(EXIT_RESTART);
    }
    if (!fits && !is_restoring && clock_steady_ms() >= log_at_ms) {
        log_at_ms = clock_steady_ms() + LOG_EVERY_MS;
        trace(TRACE_WARNING, "worker",
              "%s is not used: its metadata is empty, or has another origin", controller);
    }
    (void)pthread_mutex_unlock(&lock);
    return fits;
}

void worker_guard_origin(void)
{
    static const struct cluster_guard guard = {.admits = admits, .on_metadata = on_metadata};
    cluster_guard = &guard;
}
