#include "apps/analytics/requests/requests.h"

#include <weir/definitions.h>

#include "apps/analytics/requests/internal.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "lib/analytics/worker_request.h"

enum { POLL_MS = 250 };

void request_reject(struct request *request, const char *code, struct bytes message)
{
    json_string(&request->out, "error", code);
    json_text(&request->out, "message", message);
}

void request_fail(struct request *request, const struct weir_error *error)
{
    bool is_callers = error->status == WEIR_INVALID || error->status == WEIR_NOT_FOUND;
    request_reject(request, is_callers ? "InvalidArgumentException" : "ServiceUnavailableException",
                   bytes_of_string(error->text));
}

static void handle(struct request *request)
{
    const char *stream = value_text(&request->arena, request->in, "discover");
    json_object_begin(&request->out, NULL);
    if (stream != NULL) {
        request_discover(request, stream);
    } else {
        request_compile(request);
    }
    if (request->out.out.size >= WORKER_RESPONSE_BYTES_MAX) {
        request->out.out.size = 1; /* the brace */
        request->out.needs_comma = false;
        request_reject(request, "LimitExceededException",
                       bytes_of_string("The result has more than 64 KiB. Use weir sql instead."));
    }
    json_object_end(&request->out);
}

/* Without a response the broker gives up, and its client tries again. */
static void respond(struct weir_client *client, const struct weir_definition *row)
{
    struct request request = {.client = client, .out = {.compact = true}};
    struct weir_error error = {0};
    if (tree_read(&request.arena, bytes_of(row->body, row->body_size), &request.in) == STATUS_OK) {
        handle(&request);
        const struct weir_report report = {
            .definition = row->id, .body = request.out.out.data, .body_size = request.out.out.size};
        const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                    .definition = {.kind = WORKER_REQUEST_KIND},
                                                    .reports = &report,
                                                    .report_count = 1};
        if (!request.out.failed && !request.arena.failed &&
            weir_define(client, &options, REQUEST_CALL_MS, NULL, &error) != WEIR_OK) {
            trace(TRACE_WARNING, "sql", "cannot respond to request %s: %s", row->name, error.text);
        }
    }
    json_release(&request.out);
    arena_release(&request.arena);
}

static void *run(void *context)
{
    struct requests *requests = context;
    struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = WORKER_REQUEST_KIND}, .bodies = true};
    uint64_t handled_id = 0;
    while (!atomic_load(&requests->stop)) {
        struct weir_definitions *list = NULL;
        struct weir_error error;
        if (weir_define(requests->client, &options, REQUEST_CALL_MS, &list, &error) == WEIR_OK &&
            list->revision != options.since) {
            uint64_t newest_id = 0; /* not kept beyond an empty list: a restore lowers ids */
            for (size_t i = 0; i < list->count; i++) {
                newest_id = max_u64(newest_id, list->definitions[i].id);
                if (list->definitions[i].id > handled_id) {
                    respond(requests->client, &list->definitions[i]);
                }
            }
            handled_id = newest_id;
            options.since = list->revision;
        }
        weir_definitions_free(list);
        clock_sleep_ms(POLL_MS);
    }
    return NULL;
}

bool requests_start(struct requests *requests, struct weir_client *client)
{
    *requests = (struct requests){.client = client};
    return pthread_create(&requests->thread, NULL, run, requests) == 0;
}

void requests_stop(struct requests *requests)
{
    atomic_store(&requests->stop, true);
    (void)pthread_join(requests->thread, NULL);
}
