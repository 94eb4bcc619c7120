/* Results are snapshots: the input's checksum u32, the window's filtered records u64, and a saved bundle.
 * That layout is part of the note's format: a change takes a new one (window.c).
 * A lease goes on with its shard's newest stream, so a former owner deletes none that is in use. */
#include "apps/delivery/transfer/results.h"

#include <string.h>

#include <weir/metadata.h>

#include "apps/delivery/record/saved.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/results_stream.h"

enum {
    RESULTS_HEAD_BYTES = 12,
    RESULTS_GENERATION_KIB = 128 * 1024,
    RESULTS_HOURS_MIN = 7 * 24, /* the source's retention may be raised while a window waits */
    RESULTS_GENERATION_MS = 24 * 3600 * 1000,
    RESULTS_ABANDONED_HOURS = 7 * 24, /* a stream's replacement can fail for days */
    RESULTS_PATIENCE_MS = 60000,
    RESULTS_PREPARE_MS = 600000,
    SWEEP_AGAIN_MS = 600000,
};
_Static_assert(sizeof(struct window_results) == SNAPSHOT_REF_BYTES,
               "a note has a snapshot's reference");

static struct snapshot_owner results_owner(struct lane *lane)
{
    const char *source = lane->results.source = weir_lease_stream(lane->lease);
    return (struct snapshot_owner){
        .client = lane->delivery->worker->client,
        .prefix = RESULTS_STREAM_PREFIX,
        .application = lane->delivery->id,
        /* An update may name another source, whose shards have the same numbers. */
        .task = crc32c(0, source, strlen(source)) ^ weir_lease_shard_number(lane->lease),
        .inputs = &lane->results.source,
        .input_count = 1,
        .uses_cache = true,
        .generation_kib = RESULTS_GENERATION_KIB,
        .retention_hours = lane->results.retention_hours,
        .timeout_ms = WORKER_CALL_MS};
}

static void continue_from(struct lane *lane, const struct weir_stream_list *list)
{
    struct lane_results *results = &lane->results;
    const struct snapshot_owner owner = results_owner(lane);
    const struct weir_stream *newest =
        snapshots_newest_stream(&owner, list, &results->last.generation);
    results->replace_ms =
        (newest != NULL ? newest->created_ms : clock_unix_ms()) + RESULTS_GENERATION_MS;
    results->last.filled_kib = RESULTS_GENERATION_KIB / 2; /* not known */
    results->pruned = (uint32_t)max_u64(results->last.generation, 2) - 1;
    results->retention_hours = RESULTS_HOURS_MIN;
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->streams[i].name, results->source) == 0) {
            results->retention_hours =
                (uint32_t)max_u64(RESULTS_HOURS_MIN, list->streams[i].retention_hours);
        }
    }
}

/* Once for each lease. Thousands can begin together, so any list that is newer than the lease serves. */
static enum weir_status find_results_stream(struct lane *lane, struct weir_error *error)
{
    struct worker *worker = lane->delivery->worker;
    enum weir_status status = WEIR_OK;
    if (lane->results.retention_hours != 0) {
        return WEIR_OK;
    }
    (void)pthread_mutex_lock(&worker->streams_lock);
    if (worker->streams == NULL || worker->streams_ms <= lane->results.leased_ms) {
        weir_stream_list_free(worker->streams);
        worker->streams = NULL;
        worker->streams_ms = clock_steady_ms();
        status = weir_stream_list_cached(worker->client, WORKER_CALL_MS, &worker->streams, error);
    }
    if (status == WEIR_OK) {
        continue_from(lane, worker->streams);
    }
    (void)pthread_mutex_unlock(&worker->streams_lock);
    return status;
}

static enum weir_status write_results(struct lane *lane, uint32_t input,
                                      const struct bundle *bundle, struct weir_error *error)
{
    const struct snapshot_owner owner = results_owner(lane);
    struct snapshot_writer *writer = NULL;
    if (clock_unix_ms() >= lane->results.replace_ms) {
        lane->results.replace_ms = clock_unix_ms() + RESULTS_GENERATION_MS;
        lane->results.last.filled_kib = RESULTS_GENERATION_KIB;
    }
    enum weir_status status = snapshot_writer_open(&owner, &lane->results.last, &writer, error);
    if (status != WEIR_OK) {
        return status;
    }
    uint8_t head[RESULTS_HEAD_BYTES];
    put_u32(head, input);
    put_u64(head + 4, lane->sent.filtered);
    if (snapshot_write(writer, bytes_of(head, sizeof(head)))) {
        (void)bundle_save(bundle, snapshot_write, writer); /* closing tells */
    }
    return snapshot_writer_close(writer, &lane->results.last, error);
}

void results_prepare(struct lane *lane)
{
    struct lane_results *results = &lane->results;
    struct weir_error why = {0};
    (void)pthread_mutex_lock(&lane->lock);
    struct plan *plan = plan_keep(lane->newest);
    (void)pthread_mutex_unlock(&lane->lock);
    bool is_exact = plan_is_exact(lane->delivery->worker, plan);
    plan_drop(plan);
    if (!is_exact || find_results_stream(lane, &why) != WEIR_OK) {
        return;
    }
    const struct snapshot_owner owner = results_owner(lane);
    struct snapshot_ref ref = {.generation = results->last.generation};
    struct snapshot_writer *writer = NULL;
    if (snapshot_writer_open(&owner, &ref, &writer, &why) != WEIR_OK) {
        return;
    }
    results->prepare_ms = clock_steady_ms() + RESULTS_PREPARE_MS;
    if (snapshot_writer_close(writer, &ref, &why) == WEIR_OK &&
        ref.generation != results->last.generation) {
        results->last = ref;
        results->replace_ms = clock_unix_ms() + RESULTS_GENERATION_MS;
    }
}

bool window_may_expire(const struct lane *lane)
{
    uint64_t now_ms = clock_unix_ms(), oldest_ms = now_ms;
    for (size_t i = 0; i < lane->sent.count; i++) {
        const struct group *group = &lane->sent.groups[i];
        oldest_ms = min_u64(oldest_ms, group->records > 0 ? group->items[0].arrival_ms : now_ms);
    }
    struct weir_stream *source = NULL;
    bool may_expire = weir_stream_describe_cached(
                          lane->delivery->worker->client, weir_lease_stream(lane->lease), false,
                          WORKER_CALL_MS, &source, &(struct weir_error){0}) == WEIR_OK &&
                      2 * (now_ms - oldest_ms) >= (uint64_t)source->retention_hours * 3600 * 1000;
    weir_stream_free(source);
    return may_expire;
}

/* The shard has no usable stream and gets none, although the cluster may serve everything else. */
static bool is_stream_refused(enum weir_status status)
{
    return status == WEIR_PLACEMENT || status == WEIR_DENIED || status == WEIR_LIMIT;
}

bool results_store(struct lane *lane, uint32_t input, const struct bundle *bundle, bool is_exact,
                   struct window_results *out)
{
    struct lane_results *results = &lane->results;
    struct retry retry = {0};
    uint64_t until_ms = results->resume_ms != 0 ? 0 : clock_steady_ms() + RESULTS_PATIENCE_MS;
    while (!atomic_load(&lane->stop) && clock_steady_ms() >= results->resume_ms) {
        struct weir_error why = {0};
        struct error error;
        enum weir_status status = find_results_stream(lane, &why);
        status = status == WEIR_OK ? write_results(lane, input, bundle, &why) : status;
        if (status == WEIR_OK) {
            snapshot_ref_encode(&results->last, out->ref);
            results->resume_ms = 0;
            retry_done(&retry, lane);
            return true;
        }
        if (results->last.filled_kib >= RESULTS_GENERATION_KIB) {
            results->last.filled_kib = 0; /* the full stream serves until another can be created */
            continue;
        }
        if (retry.attempts > 0 || results->resume_ms != 0) {
            /* It may have no replicas, as after a restore, so the next attempt begins with a new one. */
            results->last.filled_kib = RESULTS_GENERATION_KIB;
        }
        if (clock_steady_ms() < until_ms ||
            (is_exact && !is_stream_refused(status) && !window_may_expire(lane))) {
            (void)error_set(
                &error, STATUS_UNAVAILABLE,
                "cannot store the function's results, and waits so as not to repeat records: %s",
                why.text);
            retry_wait(&retry, lane, NULL, error.text);
        } else {
            (void)error_set(
                &error, STATUS_UNAVAILABLE,
                "it delivers without storing the function's results, so a crash can repeat records: %s",
                why.text);
            delivery_warn(lane->delivery, 2 * RESULTS_PATIENCE_MS, error.text);
            results->resume_ms = clock_steady_ms() + RESULTS_PATIENCE_MS;
        }
    }
    retry_done(&retry, lane);
    return false;
}

enum status results_load(struct lane *lane, uint32_t input, const struct window_results *results,
                         struct bundle *out, struct error *error)
{
    const struct snapshot_owner owner = results_owner(lane);
    const struct snapshot_ref ref = snapshot_ref_decode(results->ref);
    struct snapshot_reader *reader = NULL;
    struct weir_error why = {0};
    uint8_t head[RESULTS_HEAD_BYTES] = {0};
    enum status loaded = STATUS_CORRUPT;
    enum weir_status status = snapshot_reader_open(&owner, &ref, &reader, &why);
    if (status == WEIR_OK) {
        if (snapshot_read(reader, head, sizeof(head)) && get_u32(head) == input) {
            loaded = bundle_load(snapshot_read, reader, out);
        }
        status = snapshot_reader_close(reader, &why);
    }
    if (loaded == STATUS_OK) {
        lane->sent.filtered = get_u64(head + 4);
        return STATUS_OK;
    }
    if (loaded == STATUS_CORRUPT &&
        (status == WEIR_OK || status == WEIR_NOT_FOUND || status == WEIR_CORRUPT)) {
        return STATUS_NOT_FOUND;
    }
    return error_set(error, STATUS_UNAVAILABLE,
                     "cannot read the function's results in stream " RESULTS_STREAM_PREFIX
                     "%llu_%u_%u (if it is lost, delete it; records can then repeat): %s",
                     (unsigned long long)owner.application, owner.task, ref.generation,
                     status == WEIR_OK ? status_text(loaded) : why.text);
}

void results_prune(struct lane *lane)
{
    struct lane_results *results = &lane->results;
    const struct snapshot_owner owner = results_owner(lane);
    while (results->pruned < results->last.generation &&
           snapshots_delete_generation(&owner, results->pruned, &(struct weir_error){0}) ==
               WEIR_OK) {
        results->pruned++;
    }
}

void results_finish(struct lane *lane)
{
    (void)pthread_mutex_lock(&lane->lock);
    bool may_have_any = lane->newest->spec.function[0] != '\0' || lane->results.last.generation > 0;
    (void)pthread_mutex_unlock(&lane->lock);
    if (may_have_any && find_results_stream(lane, &(struct weir_error){0}) == WEIR_OK) {
        lane->results.last.generation++;
        results_prune(lane);
    }
}

struct sweep {
    struct weir_client *client;
    struct weir_definitions *deliveries; /* listed after the streams */
    bool is_listed;
};

static bool is_delivery_gone(void *context, uint64_t id, uint32_t task)
{
    struct sweep *sweep = context;
    (void)task;
    if (!sweep->is_listed) {
        sweep->deliveries = worker_list(sweep->client, SPEC_KIND, false);
        sweep->is_listed = true;
    }
    return sweep->deliveries != NULL && !definitions_have(sweep->deliveries, id);
}

void results_sweep(void *context)
{
    struct worker *worker = context;
    if (clock_steady_ms() < atomic_load(&worker->sweep_due_ms)) {
        return;
    }
    atomic_store(&worker->sweep_due_ms, clock_steady_ms() + SWEEP_AGAIN_MS);
    struct sweep sweep = {.client = worker->client};
    const struct snapshot_owner all = {.client = worker->client,
                                       .prefix = RESULTS_STREAM_PREFIX,
                                       .abandoned_hours = RESULTS_ABANDONED_HOURS,
                                       .timeout_ms = WORKER_CALL_MS};
    (void)snapshots_delete(&all, is_delivery_gone, &sweep, &(struct weir_error){0});
    weir_definitions_free(sweep.deliveries);
}
