/* A55: the lane that copies the audit logs of all brokers and controllers into their stream. A line may
 * be copied twice, but a process notes it as copied only once the stream has it. */
#include <stdio.h>
#include <weir/weir.h>

#include "apps/archivist/server/worker.h"
#include "base/audit_stream.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "client/admin/audit.h"
#include "proto/schema/site_rules.h"

enum { COPY_EVERY_MS_MAX = 5000, ASK_MS = 1000, PASSES_MAX = 16 };

struct copier {
    struct weir_client *client;
    uint32_t stream;
    struct weir_producer *producer; /* NULL until there is a line, and after a failure */
    bool is_failing;
};

/* The processes that may have more lines. Each array has a place for every process. */
struct processes {
    struct weir_process_ask *asks;
    struct weir_process_answer *answers;
    struct audit_coverage *ends;
    size_t count;
};

static void add_process(struct processes *all, const char *name, const char *host, uint16_t port)
{
    struct weir_process_ask *ask = &all->asks[all->count++];
    (void)snprintf(ask->name, sizeof(ask->name), "%s", name);
    (void)snprintf(ask->host, sizeof(ask->host), "%s", host);
    ask->port = port;
    ask->question = WEIR_PROCESS_AUDIT;
}

/* Without memory there are none. */
static struct processes processes_of(const struct weir_cluster *cluster, struct arena *arena)
{
    size_t count = cluster->controller_count + cluster->broker_count + 1;
    struct processes all = {.asks = arena_take(arena, count * sizeof(*all.asks)),
                            .answers = arena_take(arena, count * sizeof(*all.answers)),
                            .ends = arena_take(arena, count * sizeof(*all.ends))};
    for (size_t i = 0; i < cluster->controller_count && !arena->failed; i++) {
        const struct weir_controller_status *one = &cluster->controllers[i];
        add_process(&all, one->name, one->host, one->port);
    }
    for (size_t i = 0; i < cluster->broker_count && !arena->failed; i++) {
        const struct weir_broker_status *one = &cluster->brokers[i];
        add_process(&all, one->name, one->host, one->port);
    }
    return all;
}

static void close_producer(struct copier *c)
{
    weir_producer_close(c->producer);
    c->producer = NULL;
}

static enum weir_status put_lines(struct copier *c, const char *process,
                                  const struct weir_process_answer *answer,
                                  struct weir_error *error)
{
    enum weir_status status = WEIR_OK;
    if (c->producer == NULL) {
        char name[AUDIT_STREAM_NAME_BYTES];
        const struct weir_producer_options options = {.delivery_timeout_ms = CALL_MS};
        (void)snprintf(name, sizeof(name), AUDIT_STREAM_PREFIX "%u", c->stream);
        status = weir_producer_open(c->client, name, &options, CALL_MS, &c->producer, error);
    }
    const struct weir_record record = {.key = process,
                                       .key_size = strlen(process),
                                       .data = answer->text,
                                       .data_size = answer->text_bytes};
    return status == WEIR_OK ? weir_put_wait(c->producer, &record, NULL, error) : status;
}

/* Tells each process what the last pass has stored, and stores what follows. Processes that have no more
 * or do not answer are removed: they keep their lines for the next time. */
static enum weir_status copy_pass(struct copier *c, struct processes *all, struct weir_error *error)
{
    Weir__AuditQuery query = WEIR__AUDIT_QUERY__INIT;
    query.copies = true;
    enum weir_status status = admin_search_audit(c->client, all->asks, all->count, &query, ASK_MS,
                                                 all->answers, all->ends, error);
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct weir_process_answer *answer = &all->answers[i];
        if (status == WEIR_OK && answer->error.status == WEIR_OK && answer->text_bytes > 0) {
            status = put_lines(c, all->asks[i].name, answer, error);
            all->ends[kept] = all->ends[i];
            all->asks[kept++] = all->asks[i];
        }
        weir_process_answers_release(answer, 1);
        *answer = (struct weir_process_answer){0};
    }
    all->count = kept;
    return status;
}

static void copy_all(struct copier *c)
{
    struct weir_error error = {0};
    struct weir_cluster *cluster = NULL;
    AUTO(arena_release) struct arena arena = {0};
    enum weir_status status = weir_cluster_status(c->client, CALL_MS, &cluster, &error);
    struct processes all =
        status == WEIR_OK ? processes_of(cluster, &arena) : (struct processes){0};
    weir_cluster_free(cluster);
    for (int pass = 0; status == WEIR_OK && all.count > 0 && pass < PASSES_MAX; pass++) {
        status = copy_pass(c, &all, &error);
    }
    if (status != WEIR_OK) {
        close_producer(c);
        trace(c->is_failing ? TRACE_DEBUG : TRACE_WARNING, "audit",
              "the audit logs cannot be copied now: %s", error.text);
    }
    c->is_failing = status != WEIR_OK;
}

/* A planned switch stops the writes within seconds, so it gets a copy after each sync. */
void audit_copy_run(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct copier c = {.client = worker->client};
    uint64_t copied_ms = 0;
    worker_lock(worker);
    while (!worker_is_stopping(worker)) {
        uint64_t every_ms = worker->site.handover_stage == SITE_HANDOVER(PAUSING)
                                ? 0
                                : min_u64(worker->view.lag_ms / 2, COPY_EVERY_MS_MAX);
        uint32_t stream = worker->audit_stream;
        if (stream != 0 && worker->owns_cluster && worker->site.fence == SITE_FENCE(OPEN) &&
            clock_steady_ms() >= copied_ms + every_ms) {
            worker_unlock(worker);
            if (stream != c.stream) {
                close_producer(&c);
                c.stream = stream;
            }
            copied_ms = clock_steady_ms();
            copy_all(&c);
            worker_lock(worker);
        }
        worker_wait(worker);
    }
    worker_unlock(worker);
    close_producer(&c);
}
