/* WATCH: the image of the metadata and its changes, to whoever asks. */
#include <stdlib.h>

#include "controller/context/calls.h"
#include "controller/context/engine.h"

enum { AHEAD_MS = 2000 /* one that knows more than we do waits so long for us to catch up */ };

/* A WATCH call that stays. */
struct watcher {
    struct list node;
    struct controller *controller;
    struct session_call *call;
    uint64_t version;  /* what it has */
    uint64_t since_ms; /* when it came */
    uint32_t active;   /* the active controller that it was sent */
    uint64_t rights;   /* by which it was decided what it sees */
    bool begun;        /* it has got something from us */
};

static enum status send_more(void *context, const Weir__MetadataUpdate *update)
{
    return session_reply_more(context, (struct session_payload){.body = &update->base});
}

static enum status emit_more(void *context, const Weir__MetadataUpdate *update)
{
    struct watcher *watcher = context;
    return rights_emit(watcher->controller, watcher->call, false, update, send_more);
}

static void watcher_free(struct watcher *watcher)
{
    list_remove(&watcher->node);
    free(watcher);
}

static void watcher_end(struct watcher *watcher, enum status status, const char *why)
{
    session_reply_error(watcher->call, status, NULL, "%s", why);
    watcher_free(watcher);
}

static void watch_cancelled(struct session_call *call)
{
    watcher_end(call->data, STATUS_CANCELLED, "the watch was cancelled");
}

static void ahead_fired(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct engine, ahead_timer)->controller;
    c->engine->image_changed = true;
    controller_wake(c);
}

/* A watcher that has been told more by another controller than we have applied waits for us, so
 * that its image never goes back; unless it knows versions that do not come, after a restore of the
 * controllers from an old copy. */
static bool must_wait(struct controller *c, const struct watcher *watcher)
{
    if (watcher->begun || watcher->version <= watch_version(c->watch)) {
        return false;
    }
    uint64_t until = watcher->since_ms + AHEAD_MS;
    if (controller_now(c) >= until) {
        return false;
    }
    if (!net_timer_is_set(&c->engine->ahead_timer) || c->engine->ahead_timer.at.at > until) {
        status_ignore(net_timer_start(c->options.loop, &c->engine->ahead_timer, until, ahead_fired),
                      "the next change tells it");
    }
    return true;
}

static void watcher_update(struct controller *c, struct watcher *watcher)
{
    uint64_t version = watch_version(c->watch);
    uint32_t active = c->active ? c->options.id : c->engine->leader;
    uint64_t rights = watch_settings(c->watch)->rights_version;
    if (watcher->begun && watcher->rights != rights &&
        watcher->call->caller.role == RPC_ROLE_USER) {
        watcher->version = 0; /* it may see other streams now */
    }
    if (must_wait(c, watcher) ||
        (watcher->begun && watcher->version == version && watcher->active == active)) {
        return;
    }
    struct watch_request request = {.from_version = watcher->version, .time_ms = net_wall_ms()};
    enum status status = watch_emit(c->watch, &request, emit_more, watcher);
    if (status != STATUS_OK) {
        watcher_end(watcher, status,
                    status == STATUS_BUSY ? "the watcher does not read: watch again"
                                          : status_text(status));
        return;
    }
    watcher->version = version;
    watcher->rights = rights;
    watcher->active = active;
    watcher->begun = true;
}

void watchers_flush(struct controller *c)
{
    c->engine->image_changed = false;
    LIST_FOR_EACH_SAFE (node, &c->engine->watchers) {
        watcher_update(c, CONTAINER_OF(node, struct watcher, node));
    }
}

bool watchers_have_all(const struct controller *c)
{
    LIST_FOR_EACH (node, &c->engine->watchers) {
        const struct watcher *watcher = CONTAINER_OF(node, struct watcher, node);
        if (watcher->call->caller.role == RPC_ROLE_BROKER &&
            watcher->version != watch_version(c->watch)) {
            return false;
        }
    }
    return true;
}

void watchers_close(struct controller *c)
{
    net_timer_stop(c->options.loop, &c->engine->ahead_timer);
    LIST_FOR_EACH_SAFE (node, &c->engine->watchers) {
        watcher_end(CONTAINER_OF(node, struct watcher, node), STATUS_CLOSING,
                    "the controller is closing");
    }
}

void handle_watch(struct controller *c, struct session_call *call, Weir__Watch *in)
{
    struct watcher *watcher = calloc(1, sizeof(*watcher));
    if (watcher == NULL) {
        reply_no_memory(call);
    } else {
        watcher->controller = c;
        watcher->call = call;
        watcher->version = in->from_version;
        watcher->since_ms = controller_now(c);
        call->data = watcher;
        call->cancelled = watch_cancelled;
        list_push(&c->engine->watchers, &watcher->node);
        c->engine->image_changed = true;
        controller_wake(c);
    }
}
