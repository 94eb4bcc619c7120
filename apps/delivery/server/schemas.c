/* Fetches the schemas that readers have asked the controllers for (proto/schema/registry.proto). Each job
 * has a thread, so that a registry that hangs delays no other. */
#include <stdlib.h>

#include "apps/delivery/registry/registry.h"
#include "apps/delivery/server/server.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "client/admin/admin.h"
#include "proto/schema/registry.pb-c.h"

enum {
    FETCHES_MAX = 8,
    IDLE_POLL_MS = 200,
    EAGER_MS = 2000, /* after a job, every step polls: a reader may soon need the next schema */
};

struct schema_fetch {
    struct worker *worker;
    pthread_t thread;
    atomic_bool is_done; /* until then, the rest belongs to the thread */
    struct arena arena;
    Weir__RegistryJob job;
    Weir__RegistryAnswer answer;
    struct buf schema;
    struct error error;
};

struct schema_fetches {
    struct schema_fetch *all[FETCHES_MAX];
    size_t count;
    uint64_t polled_ms, busy_ms; /* steady */
};

/* The target as the controllers had it when they gave out the job, or NULL. */
static struct place *place_of_job(struct worker *worker, const Weir__RegistryJob *job)
{
    for (int round = 0; round < 2; round++) {
        struct place *place = place_find(worker, false, job->target);
        if (place != NULL && place->definition == job->definition &&
            place->changed_ms == job->changed_ms) {
            return place;
        }
        place_drop(place);
        if (round == 0) {
            (void)targets_refresh(worker);
        }
    }
    return NULL;
}

static void *run_fetch(void *context)
{
    struct schema_fetch *f = context;
    struct worker *worker = f->worker;
    struct connector http = {.guard = &worker->guard, .stop = &worker->process->is_stopping};
    struct place *place = place_of_job(worker, &f->job);
    enum status status =
        place == NULL
            ? error_set(&f->error, STATUS_STALE, "weir-delivery cannot read the target")
            : registry_fetch(&http, &place->target, bytes_of(f->job.id.data, f->job.id.len),
                             &f->schema, &f->error);
    f->answer.state = status == STATUS_OK          ? WEIR__REGISTRY_ANSWER__STATE__FOUND
                      : status == STATUS_NOT_FOUND ? WEIR__REGISTRY_ANSWER__STATE__UNKNOWN
                                                   : WEIR__REGISTRY_ANSWER__STATE__FAILED;
    f->answer.schema = (ProtobufCBinaryData){.data = f->schema.data, .len = f->schema.size};
    f->answer.reason = f->error.text;
    place_drop(place);
    connector_release(&http);
    atomic_store(&f->is_done, true);
    return NULL;
}

static void free_fetch(struct schema_fetch *f)
{
    arena_release(&f->arena);
    buf_release(&f->schema);
    free(f);
}

/* If that fails, the controllers give the job out again. */
static void start_fetch(struct worker *worker, const Weir__RegistryJob *job)
{
    struct schema_fetch *f = malloc(sizeof(*f));
    if (f == NULL) {
        return;
    }
    *f =
        (struct schema_fetch){.worker = worker, .job = *job, .answer = WEIR__REGISTRY_ANSWER__INIT};
    f->job.answer = &f->answer;
    f->job.target = (char *)(uintptr_t)arena_copy(&f->arena, bytes_of_string(job->target)).data;
    f->job.id.data =
        (uint8_t *)(uintptr_t)arena_copy(&f->arena, bytes_of(job->id.data, job->id.len)).data;
    if (f->arena.failed || pthread_create(&f->thread, NULL, run_fetch, f) != 0) {
        free_fetch(f);
        return;
    }
    worker->fetches->all[worker->fetches->count++] = f;
}

static void end_fetch(struct schema_fetches *fetches, size_t index)
{
    (void)pthread_join(fetches->all[index]->thread, NULL);
    free_fetch(fetches->all[index]);
    fetches->all[index] = fetches->all[--fetches->count];
}

static bool has_registries(struct worker *worker)
{
    bool has = false;
    (void)pthread_mutex_lock(&worker->lock);
    LIST_FOR_EACH (node, &worker->places) {
        has = has || target_traits(&CONTAINER_OF(node, struct place, node)->target)->has_schemas;
    }
    (void)pthread_mutex_unlock(&worker->lock);
    return has;
}

void schemas_poll(void *context)
{
    AUTO(arena_release) struct arena arena = {0};
    struct worker *worker = context;
    uint64_t now_ms = clock_steady_ms();
    if (worker->fetches == NULL && has_registries(worker)) {
        worker->fetches = calloc(1, sizeof(*worker->fetches));
    }
    struct schema_fetches *fetches = worker->fetches;
    if (fetches == NULL) {
        return;
    }
    size_t done = 0; /* one at a time, since each may be large */
    while (done < fetches->count && !atomic_load(&fetches->all[done]->is_done)) {
        done++;
    }
    Weir__RegistryJob *finished = done < fetches->count ? &fetches->all[done]->job : NULL;
    if (finished == NULL && now_ms - fetches->busy_ms >= EAGER_MS &&
        (now_ms - fetches->polled_ms < IDLE_POLL_MS || !has_registries(worker))) {
        return;
    }
    Weir__RegistryJobs request = WEIR__REGISTRY_JOBS__INIT;
    request.jobs = &finished;
    request.n_jobs = finished != NULL;
    request.room = (uint32_t)(FETCHES_MAX - fetches->count);
    struct admin_read read = {RPC_REGISTRY_FETCH, &request.base, &weir__registry_jobs__descriptor,
                              &arena, NULL};
    bool is_answered = admin_read(worker->client, &read, WORKER_CALL_MS, NULL) == WEIR_OK;
    fetches->polled_ms = now_ms;
    if (finished != NULL) {
        fetches->busy_ms =
            finished->answer->state == WEIR__REGISTRY_ANSWER__STATE__FOUND ? now_ms : 0;
        end_fetch(fetches, done);
    }
    const Weir__RegistryJobs *reply = read.reply;
    for (size_t i = 0; is_answered && i < reply->n_jobs && fetches->count < FETCHES_MAX; i++) {
        start_fetch(worker, reply->jobs[i]);
    }
}

void schemas_stop(struct worker *worker)
{
    while (worker->fetches != NULL && worker->fetches->count > 0) {
        end_fetch(worker->fetches, 0);
    }
    free(worker->fetches);
}
