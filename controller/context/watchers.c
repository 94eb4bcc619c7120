/* WATCH: the image of the metadata and its changes, to whoever asks. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/minmax.h"
#include "controller/context/calls.h"
#include "controller/context/engine.h"
#include "controller/context/rights.h"

enum { AHEAD_MS = 2000 /* one that knows more than we do waits so long for us to catch up */ };
enum {
    RECHECK_MS = 5000,   /* of what a user sees, at most so often */
    RECHECK_SHARE = 200, /* all rechecks together take one part in so many of the time */
};

/* An update, packed once for all watchers that have the same version and see the same. */
struct packed_update {
    size_t users;
    uint64_t version;
    uint32_t active;
    struct buf *parts;
    size_t count, capacity;
};

/* The streams that a user's image lacks. A change of tags or of a policy can show or hide one, which
 * an update does not convey: it has only the rows that changed. */
struct withheld_streams {
    uint32_t *ids; /* ascending */
    size_t count, capacity;
    uint32_t newest; /* of all streams so far, withheld or not */
    bool is_outdated;
};

/* A WATCH call that stays. */
struct watcher {
    struct list node;
    struct controller *controller;
    struct session_call *call;
    uint64_t version;           /* what it has */
    uint64_t since_ms;          /* when it came */
    uint32_t active;            /* the active controller that it was sent */
    uint64_t rights;            /* by which it was decided what it sees */
    bool begun;                 /* it has got something from us */
    struct packed_update *next; /* what it is sent next; may be NULL */

    struct withheld_streams withheld;
    uint64_t recheck_ms;                    /* when `withheld` is checked next */
    const Weir__MetadataUpdate *unfiltered; /* of the part that is being packed */
};

static void drop_next(struct watcher *watcher)
{
    struct packed_update *update = watcher->next;
    watcher->next = NULL;
    if (update != NULL && --update->users == 0) {
        for (size_t i = 0; i < update->count; i++) {
            buf_release(&update->parts[i]);
        }
        free(update->parts);
        free(update);
    }
}

static void watcher_free(struct watcher *watcher)
{
    drop_next(watcher);
    list_remove(&watcher->node);
    free(watcher->withheld.ids);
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

static void on_timer(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct engine, watch_timer)->controller;
    c->engine->image_changed = true;
    controller_wake(c);
}

static void flush_by(struct controller *c, uint64_t at_ms)
{
    struct net_timer *timer = &c->engine->watch_timer;
    if (!net_timer_is_set(timer) || timer->at.at > at_ms) {
        status_ignore(net_timer_start(c->options.loop, timer, at_ms, on_timer),
                      "the next change tells it");
    }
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
    flush_by(c, until);
    return true;
}

static uint32_t active_id(const struct controller *c)
{
    return c->active ? c->options.id : c->engine->leader;
}

static bool is_due(struct controller *c, const struct watcher *watcher)
{
    return !must_wait(c, watcher) &&
           (!watcher->begun || watcher->version != watch_version(c->watch) ||
            watcher->active != active_id(c));
}

/* NULL: it is not withheld. */
static uint32_t *find_withheld(const struct withheld_streams *withheld, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, withheld->count, withheld->ids[at] < id);
    return at < withheld->count && withheld->ids[at] == id ? &withheld->ids[at] : NULL;
}

/* False: out of memory. */
static bool track_new_stream(struct withheld_streams *withheld, uint32_t id, bool is_shown)
{
    withheld->newest = id;
    if (!is_shown) {
        if (!ARRAY_ROOM(withheld->ids, withheld->count, withheld->capacity)) {
            return false;
        }
        withheld->ids[withheld->count++] = id;
    }
    return true;
}

/* False: out of memory. */
static bool track_withheld(struct withheld_streams *withheld, const Weir__MetadataUpdate *all,
                           const Weir__MetadataUpdate *shown)
{
    if (all->full) {
        *withheld = (struct withheld_streams){.ids = withheld->ids, .capacity = withheld->capacity};
    }
    for (size_t i = 0, k = 0; i < all->n_streams; i++) {
        uint32_t id = all->streams[i]->id;
        bool is_shown = k < shown->n_streams && shown->streams[k]->id == id;
        k += is_shown;
        if (id <= withheld->newest) {
            withheld->is_outdated |= is_shown != (find_withheld(withheld, id) == NULL);
        } else if (!track_new_stream(withheld, id, is_shown)) {
            return false;
        }
    }
    for (size_t i = 0; i < all->n_deleted_streams; i++) {
        uint32_t *gone = find_withheld(withheld, all->deleted_streams[i]);
        if (gone != NULL) {
            withheld->count--;
            memmove(gone, gone + 1,
                    (size_t)(withheld->ids + withheld->count - gone) * sizeof(*gone));
        }
    }
    return true;
}

static enum status pack_part(void *context, const Weir__MetadataUpdate *message)
{
    const struct session_call *call = context;
    struct watcher *watcher = call->data;
    struct packed_update *update = watcher->next;
    if (!ARRAY_ROOM(update->parts, update->count, update->capacity) ||
        (call->caller.role == RPC_ROLE_USER &&
         !track_withheld(&watcher->withheld, watcher->unfiltered, message))) {
        return STATUS_NO_MEMORY;
    }
    update->parts[update->count] = (struct buf){0};
    return watch_pack(watcher->controller->watch, message, &update->parts[update->count++]);
}

static enum status filter_part(void *context, const Weir__MetadataUpdate *message)
{
    struct watcher *watcher = context;
    watcher->unfiltered = message;
    return rights_emit(watcher->controller, watcher->call, false, message, pack_part);
}

static enum status pack_next(struct controller *c, struct watcher *watcher)
{
    struct watch_request request = {
        .from_version = watcher->version, .time_ms = net_wall_ms(), .names_shards = true};
    struct packed_update *update = watcher->next = malloc(sizeof(*update));
    if (update == NULL) {
        return STATUS_NO_MEMORY;
    }
    *update = (struct packed_update){
        .users = 1, .version = watch_version(c->watch), .active = active_id(c)};
    enum status status = watch_emit(c->watch, &request, filter_part, watcher);
    enum rpc_role role = watcher->call->caller.role;
    if (status != STATUS_OK || role == RPC_ROLE_USER) {
        return status; /* what a user sees depends on more than the role */
    }
    LIST_FOR_EACH (node, &c->engine->watchers) {
        struct watcher *other = CONTAINER_OF(node, struct watcher, node);
        if (other->next == NULL && other->version == watcher->version &&
            other->call->caller.role == role && is_due(c, other)) {
            other->next = update;
            update->users++;
        }
    }
    return status;
}

/* Works out what the image of a reconnecting user lacks. False: it needs a new image. */
static bool resume_user(struct controller *c, struct watcher *watcher)
{
    if (watcher->version == 0 || watcher->version < watch_access_version(c->watch)) {
        return false;
    }
    struct withheld_streams *withheld = &watcher->withheld;
    size_t count;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        uint32_t id = streams[i]->id;
        bool is_shown =
            rights_see(c, watcher->call, streams[i]->name, watch_attributes(c->watch, id));
        if (!track_new_stream(withheld, id, is_shown)) {
            return false;
        }
    }
    return true;
}

static enum status watcher_update(struct controller *c, struct watcher *watcher)
{
    uint64_t rights = watch_settings(c->watch)->rights_version;
    if (watcher->call->caller.role == RPC_ROLE_USER && !must_wait(c, watcher) &&
        (watcher->begun ? watcher->rights != rights : !resume_user(c, watcher))) {
        watcher->version = 0; /* it may see other streams now */
    }
    enum status status =
        watcher->next == NULL && is_due(c, watcher) ? pack_next(c, watcher) : STATUS_OK;
    if (status == STATUS_OK && watcher->withheld.is_outdated) {
        drop_next(watcher);
        watcher->version = 0;
        status = pack_next(c, watcher);
    }
    const struct packed_update *update = watcher->next;
    if (update == NULL) {
        return status;
    }
    for (size_t i = 0; i < update->count && status == STATUS_OK; i++) {
        status = session_reply_more(
            watcher->call, (struct session_payload){.packed = buf_bytes(&update->parts[i])});
    }
    watcher->version = update->version;
    watcher->rights = rights;
    watcher->active = update->active;
    watcher->begun = true;
    drop_next(watcher);
    if (is_due(c, watcher)) {
        flush_by(c, controller_now(c) + 1);
    }
    return status;
}

static bool sees_other_streams(struct controller *c, const struct watcher *watcher)
{
    size_t count;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count && streams[i]->id <= watcher->withheld.newest; i++) {
        uint32_t id = streams[i]->id;
        if (rights_see(c, watcher->call, streams[i]->name, watch_attributes(c->watch, id)) !=
            (find_withheld(&watcher->withheld, id) == NULL)) {
            return true;
        }
    }
    return false;
}

/* A condition on the time can show or hide a stream although nothing has changed. */
static void recheck_user(struct controller *c, struct watcher *watcher, size_t users)
{
    if (controller_now(c) >= watcher->recheck_ms) {
        uint64_t start_us = net_clock_us();
        if (watcher->begun && sees_other_streams(c, watcher)) {
            watcher->version = 0;
        }
        uint64_t pause_ms = (net_clock_us() - start_us) * users * RECHECK_SHARE / 1000;
        /* Rounded, so that one flush serves many. */
        watcher->recheck_ms = (controller_now(c) + max_u64(pause_ms, RECHECK_MS)) / 1000 * 1000;
    }
    flush_by(c, watcher->recheck_ms);
}

void watchers_each(struct controller *c,
                   void (*visit)(struct controller *c, const struct session_call *call))
{
    LIST_FOR_EACH (node, &c->engine->watchers) {
        visit(c, CONTAINER_OF(node, struct watcher, node)->call);
    }
}

void watchers_flush(struct controller *c)
{
    struct list *all = &c->engine->watchers;
    uint64_t until_us = net_clock_us() + CONTROLLER_SLICE_US;
    c->engine->image_changed = false;
    size_t users = 0;
    LIST_FOR_EACH (node, all) {
        users += CONTAINER_OF(node, struct watcher, node)->call->caller.role == RPC_ROLE_USER;
    }
    LIST_FOR_EACH_SAFE (node, all) {
        struct watcher *watcher = CONTAINER_OF(node, struct watcher, node);
        if (net_clock_us() > until_us) { /* the next flush begins with this one */
            list_remove(all);
            list_push(node, all);
            flush_by(c, controller_now(c) + 1);
            return;
        }
        /* Only the active controller can store the name, and a watch may be a client's only call. */
        if (active_id(c) != c->options.id && active_id(c) != 0 &&
            rights_lack_certificate_name(c, watcher->call)) {
            reply_not_active(c, watcher->call);
            watcher_free(watcher);
            continue;
        }
        if (watcher->call->caller.role == RPC_ROLE_USER) {
            recheck_user(c, watcher, users);
        }
        enum status status = watcher_update(c, watcher);
        if (status != STATUS_OK) {
            watcher_end(watcher, status,
                        status == STATUS_BUSY ? "the watcher does not read: watch again"
                                              : status_text(status));
        }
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
    net_timer_stop(c->options.loop, &c->engine->watch_timer);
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
