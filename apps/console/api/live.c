#include "apps/console/api/live.h"

enum {
    POLL_MS = 100,
    STOP_POLL_MS = 10,
    NAME_BYTES_MAX = 64,
    CONGESTED_BYTES = 256 * 1024,
    ABANDONED_BYTES = 32 << 20,
};

/* An event stream. It lives on the stack of its call, which outlasts its watches. The lists are under
 * the lock of the sessions. */
struct live {
    struct call *call;
    char id[TOKEN_BYTES];
    struct list node, watches;
};

static void append(struct json *event, const char *text)
{
    event->failed |= buf_append(&event->out, text, strlen(text)) != STATUS_OK;
}

static void event_begin(struct json *event, const char *name)
{
    *event = (struct json){.compact = true};
    append(event, "event: ");
    append(event, name);
    append(event, "\ndata: ");
    json_object_begin(event, NULL);
}

/* JSON escapes line breaks, so data cannot end an event. */
static void event_send(struct json *event, struct live *live)
{
    struct response *response = &live->call->response;
    json_object_end(event);
    append(event, "\n\n");
    if (event->failed || response_backlog(response) > ABANDONED_BYTES) {
        response->is_gone = true;
    }
    response_write(response, buf_bytes(&event->out));
    json_release(event);
}

static void send_tick(struct live *live)
{
    AUTO(view_close) struct view view = {0};
    struct call *call = live->call;
    struct json event;
    AUTO(free_pointer) struct own_findings *own = own_findings_get(call);
    call_renew(call);
    if (!view_open(&view, call)) {
        return;
    }
    event_begin(&event, "tick");
    health_write(call, &view, own, &event);
    features_write(call->collector, &event);
    view_close(&view);
    call_write_envelope(call, &event);
    event_send(&event, live);
    call->session->used_ms = clock_steady_ms();
}

/* False: it still has watches. */
static bool detach(struct live *live)
{
    LOCKED(&live->call->console->sessions.lock);
    list_remove(&live->node);
    return list_empty(&live->watches);
}

void handle_live(struct call *call)
{
    struct live live = {.call = call};
    struct json event;
    token_make(live.id);
    list_init(&live.watches);
    {
        LOCKED(&call->console->sessions.lock);
        list_push(&call->session->lives, &live.node);
    }
    call->has_replied = true;
    response_begin(&call->response,
                   &(const struct response_head){.status = 200, .type = "text/event-stream"});
    event_begin(&event, "hello");
    json_string(&event, "live", live.id);
    event_send(&event, &live);
    for (uint64_t round = 0; !call_is_cancelled(call) && user_session_verify(call->session);
         clock_sleep_ms(POLL_MS)) {
        /* A tick waits for a slow reader, but the first does not wait behind the hello. */
        if (round != call->collector->rounds &&
            (round == 0 || response_backlog(&call->response) == 0)) {
            round = call->collector->rounds;
            send_tick(&live);
        }
    }
    while (!detach(&live)) {
        clock_sleep_ms(STOP_POLL_MS);
    }
    if (call->session->has_ended) {
        event_begin(&event, "bye");
        fault_write(FAULT_UNAUTHENTICATED, SESSION_ENDED, &event);
        event_send(&event, &live);
    }
    response_end(&call->response, false);
}

/* ---- watches ---- */

static struct live *find_live(const struct call *call)
{
    LIST_FOR_EACH (node, &call->session->lives) {
        struct live *live = CONTAINER_OF(node, struct live, node);
        if (token_equals(live->id, params_bytes(&call->params, "live"))) {
            return live;
        }
    }
    return NULL;
}

static struct watch *find_watch(struct live *live, const char *name)
{
    LIST_FOR_EACH (node, &live->watches) {
        struct watch *watch = CONTAINER_OF(node, struct watch, node);
        if (strcmp(watch->name, name) == 0) {
            return watch;
        }
    }
    return NULL;
}

bool watch_attach(struct watch *watch, struct call *call)
{
    LOCKED(&call->console->sessions.lock);
    struct live *live = find_live(call);
    watch->call = call;
    watch->name = params_text(&call->params, "watch");
    if (live == NULL) {
        call_fail(call, FAULT_NOT_FOUND, "this session has no such event stream");
    } else if (watch->name[0] == '\0' || strlen(watch->name) > NAME_BYTES_MAX) {
        call_fail(call, FAULT_INVALID, "watch must have 1 to %d bytes", NAME_BYTES_MAX);
    } else if (find_watch(live, watch->name) != NULL) {
        call_fail(call, FAULT_CONFLICT, "a watch of this name is running");
    } else {
        watch->live = live;
        list_push(&live->watches, &watch->node);
    }
    return watch->live != NULL;
}

void watch_end(struct watch *watch)
{
    const struct call *call = watch->call;
    if (watch->live == NULL) {
        return;
    }
    bool has_more = watch->cursor != NULL && watch->cursor[0] != '\0';
    LOCKED(&call->console->sessions.lock);
    list_remove(&watch->node);
    if (!call->has_replied) {
        return;
    }
    struct json *event = watch_event_begin(watch, "end");
    json_string(event, "reason",
                call->fault != FAULT_NONE ? "error"
                : watch_is_over(watch)    ? "stopped"
                : has_more                ? "limit"
                                          : "done");
    json_nonempty(event, "cursor", watch->cursor);
    if (call->fault == FAULT_NONE) {
        json_null(event, "error");
    } else {
        json_object_begin(event, "error");
        fault_write(call->fault, call->message, event);
        json_object_end(event);
    }
    watch_event_send(watch);
}

/* False: it has ended. */
static bool stop_watch(const struct call *call)
{
    LOCKED(&call->console->sessions.lock);
    struct live *live = find_live(call);
    struct watch *watch =
        live == NULL ? NULL : find_watch(live, params_text(&call->params, "watch"));
    if (watch != NULL) {
        watch->is_stopped = true;
    }
    return watch != NULL;
}

void handle_unwatch(struct call *call)
{
    while (stop_watch(call) && clock_steady_ms() < call->deadline_ms) {
        clock_sleep_ms(STOP_POLL_MS);
    }
}

bool watch_is_over(const struct watch *watch)
{
    return watch->is_stopped || watch->call->fault != FAULT_NONE ||
           call_is_cancelled(watch->call) || call_is_cancelled(watch->live->call);
}

bool watch_is_congested(const struct watch *watch)
{
    return response_backlog(&watch->live->call->response) > CONGESTED_BYTES;
}

struct json *watch_event_begin(struct watch *watch, const char *name)
{
    event_begin(&watch->event, name);
    json_string(&watch->event, "watch", watch->name);
    return &watch->event;
}

void watch_event_send(struct watch *watch)
{
    event_send(&watch->event, watch->live);
}

void watch_send_progress(struct watch *watch, const struct watch_progress *progress)
{
    struct json *event = watch_event_begin(watch, "progress");
    json_number(event, "records", progress->records);
    json_figure(event, "bytes", progress->bytes);
    json_number(event, "found", progress->found);
    json_nonzero(event, "window_closes_ms", progress->window_closes_ms);
    json_array_begin(event, "notes");
    for (struct bytes rest = progress->notes; rest.size > 0;) {
        json_text(event, NULL, bytes_split(&rest, '\n'));
    }
    json_array_end(event);
    watch_event_send(watch);
}
