/* One application: it runs until it is stopped, and again after each failure. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/analytics/server/server.h"
#include "apps/analytics/tables/tables.h"
#include "base/clock.h"
#include "base/trace.h"

enum { CALL_MS = 10000, PAUSE_MS = 100, PAUSES_AFTER_FAILURE = 20, IDENTITY_BYTES = 64 };

struct attempt {
    struct task_thread *task;
    struct arena arena;
    struct definition_body body;
    struct plan *plan;
    struct buf files[DEFINITION_TABLES_MAX]; /* of the tables that lie in streams */
};

static void release_files(struct attempt *attempt)
{
    for (size_t i = 0; i < attempt->body.table_count; i++) {
        buf_release(&attempt->files[i]);
    }
}

static bool is_stopped(const struct task_thread *task)
{
    (void)pthread_mutex_lock(&task->slot->lock);
    bool is_ours = task->slot->lease != NULL;
    (void)pthread_mutex_unlock(&task->slot->lock);
    return !is_ours || atomic_load(&task->stop);
}

static void say(struct task_thread *task, const char *text)
{
    (void)pthread_mutex_lock(&task->lock);
    if (text[0] != '\0' && strcmp(text, task->trouble) != 0) {
        trace(TRACE_WARNING, "sql", "%s: %s", task->name, text);
    }
    (void)snprintf(task->trouble, sizeof(task->trouble), "%s", text);
    (void)pthread_mutex_unlock(&task->lock);
}

/* ---- callbacks of the run ---- */

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)context; /* what matters goes into streams */
    (void)stream;
    (void)rows;
}

static bool is_cancelled(void *context)
{
    return is_stopped(context);
}

static bool is_over(void *context)
{
    struct attempt *attempt = context;
    release_files(attempt); /* a run has copied their rows before its first round */
    return is_stopped(attempt->task);
}

static bool on_position(void *context, int64_t time_ms)
{
    const struct attempt *attempt = context;
    const struct position position = {attempt->task->id, attempt->body.begin, time_ms,
                                      attempt->task->counts.from_ms};
    say(attempt->task, "");
    return slot_store(attempt->task->slot, &position);
}

/* ---- a run ---- */

/* False: `text` says why. */
static bool fetch(struct attempt *attempt, char text[DEFINITION_TROUBLE_BYTES])
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = attempt->task->name}};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    struct sql_errors wrong = {0};
    if (weir_define(attempt->task->server->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        (void)snprintf(text, DEFINITION_TROUBLE_BYTES, "%s", error.text);
        return false;
    }
    struct bytes body = list->count == 1
                            ? bytes_of(list->definitions[0].body, list->definitions[0].body_size)
                            : bytes_of("", 0);
    bool is_read = definition_read(arena_copy(&attempt->arena, body), &attempt->arena,
                                   &attempt->body) == STATUS_OK;
    weir_definitions_free(list);
    const struct plan_given given = {.is_lenient = attempt->body.revision == 0};
    attempt->plan = is_read ? plan_new(attempt->body.sql, &given, &wrong) : NULL;
    if (!attempt->plan) {
        (void)snprintf(text, DEFINITION_TROUBLE_BYTES, "line %u: %.200s",
                       wrong.count ? wrong.list[0].place.line : 0,
                       wrong.count ? wrong.list[0].text : "the definition cannot be read");
    }
    return attempt->plan != NULL;
}

/* False: `text` says why, unless the task was stopped. */
static bool fetch_tables(struct attempt *attempt, char text[DEFINITION_TROUBLE_BYTES])
{
    struct definition_body *body = &attempt->body;
    for (size_t i = 0; i < body->table_count && i < attempt->plan->table_count; i++) {
        struct weir_error error = {0};
        if (body->stored[i].stream[0] == '\0') {
            continue;
        }
        enum weir_status status = table_stream_get(
            attempt->task->server->client, &body->stored[i], CALL_MS,
            (struct table_cancel){is_cancelled, attempt->task}, &attempt->files[i], &error);
        bool is_lost = status == WEIR_CORRUPT || status == WEIR_NOT_FOUND;
        if (status != WEIR_OK && status != WEIR_CANCELLED) {
            struct bytes name = attempt->plan->tables[i].name;
            (void)snprintf(text, DEFINITION_TROUBLE_BYTES, "reference table \"%.*s\" %s: %.120s",
                           (int)(name.size < 48 ? name.size : 48), (const char *)name.data,
                           is_lost ? "is lost (weirctl sql update stores it again)"
                                   : "cannot be read",
                           error.text);
        }
        if (status != WEIR_OK) {
            return false;
        }
        body->tables[i] = buf_bytes(&attempt->files[i]);
    }
    return true;
}

/* False: at once again. Another worker had the application's rows in hand, or a stream that it writes
 * was split or merged, or its windows need older records: `attempts` counts how often. */
static bool run_once(struct task_thread *task, unsigned *attempts)
{
    struct attempt attempt = {.task = task};
    char text[DEFINITION_TROUBLE_BYTES] = "";
    struct weir_error error = {0};
    struct live_counts counts = {0};
    if (fetch(&attempt, text) && fetch_tables(&attempt, text)) {
        const struct definition_body *body = &attempt.body;
        const struct position position =
            handover_position(&body->handover, slot_load(task->slot, task->id, body->begin));
        struct live_options options = {.client = task->server->client,
                                       .plan = attempt.plan,
                                       .limits = task->server->limits,
                                       .by_shard =
                                           body->by_shard || attempt.plan->order == ORDER_BY_SHARD,
                                       .has_from = body->from != DEFINITION_FROM_TEXT,
                                       .timeout_ms = CALL_MS,
                                       .tables = body->tables,
                                       .rows = on_rows,
                                       .is_over = is_over,
                                       .context = &attempt,
                                       .resume_ms = position.time_ms,
                                       .from_ms = position.from_ms,
                                       .attempts = *attempts,
                                       .position = on_position,
                                       .counts = &task->counts};
        options.from.from = body->from == DEFINITION_FROM_NOW ? WEIR_LATEST : WEIR_TRIM_HORIZON;
        char identity[IDENTITY_BYTES];
        (void)snprintf(identity, sizeof(identity), "sql-%" PRIu64 "-%" PRIu32, task->id,
                       body->begin);
        options.identity = identity;
        options.generations = body->handover.generations;
        options.since_ms = body->since_ms;
        trace(TRACE_INFO, "sql", "%s: %s", task->name, options.resume_ms ? "resuming" : "starting");
        if (live_run(&options, &counts, &error) == WEIR_PRODUCER_FENCED) {
            trace(TRACE_INFO, "sql", "%s: %s", task->name, error.text);
        } else if (error.status != WEIR_OK) {
            (void)snprintf(text, sizeof(text), "%.250s", error.text);
        }
        atomic_fetch_add(&task->server->records, counts.records);
        atomic_fetch_add(&task->server->errors, counts.errors);
        atomic_fetch_add(&task->server->put, counts.put);
        task->counts = (struct live_counts){.time_ms = counts.time_ms};
    }
    say(task, text);
    plan_free(attempt.plan);
    release_files(&attempt);
    arena_release(&attempt.arena);
    *attempts = counts.is_short ? *attempts + 1 : 0;
    return error.status != WEIR_PRODUCER_FENCED && !counts.is_short;
}

static void *run(void *context)
{
    struct task_thread *task = context;
    unsigned attempts = 0;
    while (!is_stopped(task)) {
        int pauses = run_once(task, &attempts) ? PAUSES_AFTER_FAILURE : 1;
        for (int i = 0; i < pauses && !is_stopped(task); i++) {
            clock_sleep_ms(PAUSE_MS);
        }
    }
    (void)pthread_mutex_lock(&task->slot->lock);
    task->slot->tasks--;
    (void)pthread_cond_broadcast(&task->slot->idle);
    (void)pthread_mutex_unlock(&task->slot->lock);
    atomic_store(&task->has_ended, true);
    return NULL;
}

struct task_thread *task_thread_new(struct server *server, struct slot *slot,
                                    const struct weir_definition *definition)
{
    struct task_thread *task = calloc(1, sizeof(*task));
    if (!task) {
        return NULL;
    }
    task->server = server;
    task->slot = slot;
    task->id = definition->id;
    task->version = definition->version;
    (void)snprintf(task->name, sizeof(task->name), "%s", definition->name);
    (void)pthread_mutex_init(&task->lock, NULL);
    (void)pthread_mutex_lock(&slot->lock);
    slot->tasks++;
    (void)pthread_mutex_unlock(&slot->lock);
    if (pthread_create(&task->thread, NULL, run, task) != 0) {
        (void)pthread_mutex_lock(&slot->lock);
        slot->tasks--;
        (void)pthread_mutex_unlock(&slot->lock);
        free(task);
        return NULL;
    }
    atomic_fetch_add(&server->running, 1);
    return task;
}

void task_thread_free(struct task_thread *task)
{
    atomic_store(&task->stop, true);
    (void)pthread_join(task->thread, NULL);
    atomic_fetch_sub(&task->server->running, 1);
    (void)pthread_mutex_destroy(&task->lock);
    free(task);
}
