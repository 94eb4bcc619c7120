#include <stdlib.h>

#include "apps/analytics/server/server.h"
#include "base/clock.h"
#include "base/trace.h"

enum { LOOK_MS = 500, CALL_MS = 5000 };

static void end_task(struct task_thread *task)
{
    list_remove(&task->node);
    task_thread_free(task);
}

static const struct weir_definition *definition_of(const struct weir_definitions *list,
                                                   const struct task_thread *task)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->definitions[i].id == task->id) {
            return &list->definitions[i];
        }
    }
    return NULL;
}

static bool is_at_work(const struct server *server, uint64_t id)
{
    LIST_FOR_EACH (node, &server->tasks) {
        if (CONTAINER_OF(node, struct task_thread, node)->id == id) {
            return true;
        }
    }
    return false;
}

/* Ends what is no more wanted as it is, and begins what lacks. */
static void apply(struct server *server, const struct weir_definitions *list)
{
    LIST_FOR_EACH_SAFE (node, &server->tasks) {
        struct task_thread *task = CONTAINER_OF(node, struct task_thread, node);
        const struct weir_definition *wanted = definition_of(list, task);
        if (!wanted || wanted->paused || wanted->version != task->version ||
            atomic_load(&task->has_ended)) {
            end_task(task);
        }
    }
    slots_forget_deleted(server, list);
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *definition = &list->definitions[i];
        struct slot *slot = definition->paused ? NULL : slot_of(server, definition->id);
        if (slot && !is_at_work(server, definition->id) &&
            position_has_room(list, definition->id)) {
            struct task_thread *task = task_thread_new(server, slot, definition);
            if (task) {
                list_push(&server->tasks, &task->node);
            }
        }
    }
}

/* ---- reports ---- */

struct reports {
    struct weir_report list[TASKS_MAX];
    struct json texts[TASKS_MAX];
    size_t count;
};

static void count_all(struct server *server)
{
    uint64_t records = atomic_load(&server->records), put = atomic_load(&server->put);
    uint64_t errors = atomic_load(&server->errors);
    (void)pthread_mutex_lock(&server->lock);
    server->figure_count = 0;
    LIST_FOR_EACH (node, &server->tasks) {
        const struct task_thread *task = CONTAINER_OF(node, struct task_thread, node);
        records += task->counts.records;
        put += task->counts.put;
        errors += task->counts.errors;
        if (server->figure_count < TASKS_MAX) {
            struct task_figures *figures = &server->figures[server->figure_count++];
            memcpy(figures->name, task->name, sizeof(figures->name));
            figures->counts = task->counts;
        }
    }
    (void)pthread_mutex_unlock(&server->lock);
    atomic_store(&server->all_records, records);
    atomic_store(&server->all_put, put);
    atomic_store(&server->all_errors, errors);
}

static void write_reports(struct server *server, struct reports *out)
{
    LIST_FOR_EACH (node, &server->tasks) {
        struct task_thread *task = CONTAINER_OF(node, struct task_thread, node);
        struct definition_report report = {.records = task->counts.records,
                                           .errors = task->counts.errors,
                                           .put = task->counts.put,
                                           .time_ms = task->counts.time_ms,
                                           .version = task->version};
        if (out->count == TASKS_MAX) {
            return;
        }
        (void)pthread_mutex_lock(&task->lock);
        memcpy(report.trouble, task->trouble, sizeof(report.trouble));
        (void)pthread_mutex_unlock(&task->lock);
        struct json *text = &out->texts[out->count];
        definition_report_write(&report, text);
        out->list[out->count++] = (struct weir_report){
            .definition = task->id, .body = text->out.data, .body_size = text->out.size};
    }
}

static void look(struct server *server)
{
    struct reports *reports = calloc(1, sizeof(*reports));
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    if (!reports) {
        return;
    }
    count_all(server);
    write_reports(server, reports);
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                .definition = {.kind = DEFINITION_KIND},
                                                .reports = reports->list,
                                                .report_count = reports->count};
    if (weir_define(server->client, &options, CALL_MS, &list, &error) == WEIR_OK) {
        if (list->count > 0 && !server->consumer && !slots_open(server, &error)) {
            trace(TRACE_WARNING, "sql", "cannot acquire slot leases: %s", error.text);
        }
        apply(server, list);
        if (!slots_fill(server, &error)) {
            trace(TRACE_WARNING, "sql", "a slot cannot be written: %s", error.text);
        }
        weir_definitions_free(list);
    } else {
        trace(TRACE_WARNING, "sql", "the definitions cannot be read: %s", error.text);
    }
    for (size_t i = 0; i < reports->count; i++) {
        json_release(&reports->texts[i]);
    }
    free(reports);
}

static bool wait_for_next(struct server *server)
{
    (void)pthread_mutex_lock(&server->lock);
    if (!server->quit && !server->has_news) {
        (void)clock_wait(&server->wake, &server->lock, clock_after_ms(LOOK_MS));
    }
    server->has_news = false;
    bool goes_on = !server->quit;
    (void)pthread_mutex_unlock(&server->lock);
    return goes_on;
}

void keeper_wake(struct server *server)
{
    (void)pthread_mutex_lock(&server->lock);
    server->has_news = true;
    (void)pthread_cond_signal(&server->wake);
    (void)pthread_mutex_unlock(&server->lock);
}

void keeper_run(struct server *server)
{
    do {
        look(server);
    } while (wait_for_next(server));
    LIST_FOR_EACH (node, &server->tasks) { /* all end at the same time */
        atomic_store(&CONTAINER_OF(node, struct task_thread, node)->stop, true);
    }
    while (!list_empty(&server->tasks)) {
        end_task(CONTAINER_OF(server->tasks.next, struct task_thread, node));
    }
    slots_close(server);
}
