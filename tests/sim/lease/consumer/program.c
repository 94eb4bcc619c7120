/* A program with a consumer. Its handlers are slow, fail, pause, and checkpoint in every way. */
#include <stdio.h>

#include "tests/sim/lease/consumer/sim.h"

static size_t shard_of(const struct weir_lease *lease)
{
    return world_shard(sim.w, lease->core.shard);
}

static struct tenure *begin(struct host *host, struct weir_lease *lease, enum core_job job)
{
    note(sim.w, "host %td, shard %zu: job %d", host - sim.host, shard_of(lease), job);
    check_callback(host, lease, job);
    struct tenure *tenure = &host->tenure[shard_of(lease)];
    tenure->lease = lease;
    return tenure;
}

static bool fails(const struct host *host)
{
    return !sim.w->quiet && once_in(host->fails_one_in);
}

static void checkpoint(const struct host *host, struct weir_lease *lease,
                       const struct weir_read_record *record)
{
    if (host->checkpoints_itself) {
        CHECK(weir_lease_checkpoint_async(lease, record, NULL, NULL) == WEIR_OK);
    }
}

static enum weir_processed on_initialised(struct weir_lease *lease,
                                          const struct weir_lease_start *start, void *context)
{
    begin(context, lease, JOB_INITIALISED)->next = 0;
    if (start->pending && once_in(2)) {
        CHECK(weir_lease_commit_async(lease, NULL, NULL) == WEIR_OK);
    }
    return fails(context) ? WEIR_FAILED : WEIR_PROCESSED;
}

static enum weir_processed on_records(struct weir_lease *lease,
                                      const struct weir_delivery *delivery, void *context)
{
    struct host *host = context;
    struct tenure *tenure = begin(host, lease, JOB_RECORDS);
    check_delivery(tenure, delivery);
    size_t count = fails(host) ? between(0, delivery->count - 1) : delivery->count;
    for (size_t i = 0; i < count; i++) {
        sim.log[shard_of(lease)]->item[get_u32(delivery->records[i].data)].is_processed = true;
    }
    if (!sim.w->quiet) {
        sim.thread_ms += count * host->record_ms + (once_in(200) ? between(0, 3 * TERM_MS) : 0);
    }
    tenure->busy_until_ms = sim.w->now_ms + sim.thread_ms;
    if (count > 0 && once_in(4)) {
        checkpoint(host, lease, &delivery->records[between(0, count - 1)]);
    } else if (count > 0 && host->checkpoints_itself && once_in(8)) {
        CHECK(weir_lease_prepare_async(lease, &delivery->records[count - 1], NULL, NULL) ==
              WEIR_OK);
    }
    return count == delivery->count ? WEIR_PROCESSED : WEIR_FAILED;
}

static enum weir_processed on_ended(struct weir_lease *lease, void *context)
{
    (void)begin(context, lease, JOB_ENDED);
    if (fails(context)) {
        return WEIR_FAILED;
    }
    checkpoint(context, lease, NULL);
    return WEIR_PROCESSED;
}

static void on_shutdown(struct weir_lease *lease, enum weir_shutdown why, void *context)
{
    (void)why;
    (void)begin(context, lease, JOB_SHUTDOWN);
    checkpoint(context, lease, NULL);
}

static void on_closed(struct weir_lease *lease, void *context)
{
    *begin(context, lease, JOB_CLOSED) = (struct tenure){0};
}

static void on_trouble(const struct weir_lease *lease, const struct weir_error *error,
                       void *context)
{
    (void)lease;
    note(sim.w, "host %td: %s: %s", (struct host *)context - sim.host,
         weir_status_name(error->status), error->text);
}

static void on_stopped(const struct weir_error *error, void *context)
{
    struct host *host = context;
    if (!host->is_stopping) {
        violate(sim.w, "A", "a worker ended by itself: %s", weir_status_name(error->status));
    }
    host->has_stopped = true;
}

static void on_opened(struct weir_consumer *consumer, const struct weir_error *error, void *context)
{
    struct host *host = context;
    host->consumer = consumer;
    host->is_running = error->status == WEIR_OK;
    if (consumer != NULL && host->record_ms % 2 == 1) {
        weir_consumer_gather(consumer, 50 * (uint32_t)host->record_ms);
    }
    if (consumer != NULL && sim.opened_ms == 0) {
        sim.opened_ms = sim.w->now_ms;
        shard_put(0);
    }
}

void program_start(struct host *host)
{
    static const char *const streams[STREAMS] = {"s1", "s2"};
    char name[32];
    (void)snprintf(name, sizeof(name), "w%td-%u", host - sim.host, (unsigned)sim.w->now_ms);
    host->is_running = true;
    host->is_paused = host->is_stopping = host->has_stopped = false;
    host->checkpoints_itself = once_in(2);
    host->threads = between(1, HOST_THREADS_MAX);
    host->record_ms = once_in(2) ? 0 : between(1, 30);
    host->fails_one_in = once_in(2) ? 0 : between(5, 100);
    host->prefetch_bytes = (uint64_t)1 << between(16, 23);
    host->fewest_leases = UINT32_MAX;
    struct weir_consumer_options options = {.application = "app",
                                            .worker = name,
                                            .streams = streams,
                                            .stream_count = sim.stream_count,
                                            .from = sim.from,
                                            .timestamp_ms = sim.from_ms,
                                            .push = once_in(2),
                                            .prefetch_bytes = host->prefetch_bytes,
                                            .checkpoint_self = host->checkpoints_itself,
                                            .poll = true};
    options.records_max = once_in(2) ? 0 : between(5, 100);
    const struct weir_processor processor = {.context = host,
                                             .initialised = on_initialised,
                                             .records = on_records,
                                             .ended = on_ended,
                                             .shutdown = on_shutdown,
                                             .closed = on_closed,
                                             .trouble = on_trouble,
                                             .stopped = on_stopped};
    CHECK(weir_consumer_open_async(&host->client, &options, &processor, 0, on_opened, host) ==
          WEIR_OK);
    note(sim.w, "%s starts", name);
}

void program_stop(struct host *host)
{
    if (host->consumer != NULL && !host->is_stopping) {
        note(sim.w, "host %td stops", host - sim.host);
        host->is_stopping = true;
        weir_consumer_stop(host->consumer, between(1, 2 * TERM_MS));
    }
}

static bool toggles_pause(bool *is_paused, uint32_t pauses_one_in, uint32_t resumes_one_in)
{
    bool toggles = *is_paused ? once_in(resumes_one_in) : !sim.w->quiet && once_in(pauses_one_in);
    *is_paused ^= toggles;
    return toggles;
}

static void act_between_polls(struct host *host)
{
    struct tenure *tenure = &host->tenure[between(0, sim.w->shard_count - 1)];
    if (tenure->lease != NULL && sim.w->now_ms >= tenure->busy_until_ms && once_in(10)) {
        checkpoint(host, tenure->lease, NULL);
    }
    if (tenure->lease != NULL && toggles_pause(&tenure->is_paused, 300, 30)) {
        (tenure->is_paused ? weir_lease_pause : weir_lease_resume)(tenure->lease);
    }
    if (toggles_pause(&host->is_paused, 3000, 300)) {
        (host->is_paused ? weir_consumer_pause : weir_consumer_resume)(host->consumer);
    }
    if (!sim.w->quiet && once_in(4000)) {
        program_stop(host);
    }
}

void program_run(struct host *host)
{
    if (host->consumer == NULL) {
        return;
    }
    if (host->has_stopped) {
        weir_consumer_close(host->consumer);
        host->consumer = NULL;
        host->is_running = false;
        for (size_t at = 0; at < SHARDS_MAX; at++) {
            CHECK(host->tenure[at].lease == NULL);
        }
        return;
    }
    act_between_polls(host);
    for (uint32_t i = 0; i < host->threads; i++) {
        if (sim.w->now_ms >= host->thread_busy_ms[i] &&
            weir_consumer_poll(host->consumer, 0) == WEIR_OK) {
            host->thread_busy_ms[i] = sim.w->now_ms + sim.thread_ms;
            sim.thread_ms = 0;
        }
    }
}
