#include "apps/delivery/running/order.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/delivery/running/scan.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/admin/stream_history.h"
#include "lib/delivery/spec/tables.h"

enum {
    KEYS_MAX = 500 * 1000, /* and waits; about 60 bytes each */
    PAUSE_MIN_MS = 5,      /* while a lane waits; it doubles while nothing changes */
    PAUSE_MAX_MS = 200,
    CUT_EVERY_MS = 50,
    PRUNE_EVERY_MS = 1000,
    REST_AFTER_MS = 10000, /* without a record in any lane; then the readers are closed */
    STALL_MS = 30000,      /* see has_stalled(); it doubles */
};

struct key_order {
    struct delivery *delivery;
    char stream[SPEC_NAME_BYTES];
    pthread_t thread;

    pthread_mutex_t lock; /* taken after a lane's */
    pthread_cond_t judged, wanted;
    struct precedence precedence;
    uint64_t generation;       /* rises when `precedence` is emptied */
    uint32_t unknown, waiting; /* lanes in order_judge(), by their verdicts */
    struct error hindrance;    /* why the scan does not go on */
    bool is_stopping;
};

/* The thread's own. Times are steady. */
struct watch {
    struct key_order *order;
    struct scan scan;
    uint64_t generation; /* for which `scan` was begun; 0: it is closed */
    uint64_t pause_ms, stall_ms;
    uint64_t cut_ms, pruned_ms, busy_ms, moved_ms; /* when each has last happened */
    bool is_full;                                  /* it has KEYS_MAX */
    bool has_paused;                               /* after the last turn */
};

bool order_is_needed(struct worker *worker, const struct spec *spec)
{
    bool has_keys = !spec->from_queue && (spec_has_unique_keys(spec) || spec_keeps_keys(spec));
    bool has_grown = false;
    return has_keys &&
           admin_has_grown_cached(worker->client, spec->source, WORKER_CALL_MS, &has_grown,
                                  &(struct weir_error){0}) == WEIR_OK &&
           has_grown;
}

/* ---- for lanes ---- */

void order_forget(struct key_order *order)
{
    (void)pthread_mutex_lock(&order->lock);
    precedence_release(&order->precedence);
    order->generation++;
    (void)pthread_mutex_unlock(&order->lock);
}

bool order_is_awaited(struct key_order *order, uint32_t shard, struct window_mark from)
{
    (void)pthread_mutex_lock(&order->lock);
    bool is_awaited = precedence_is_awaited(&order->precedence, shard, from);
    (void)pthread_mutex_unlock(&order->lock);
    return is_awaited;
}

enum precedence_verdict order_judge(struct key_order *order, uint32_t shard, struct window_mark at,
                                    uint32_t wait_ms, struct error *why)
{
    uint32_t other = 0;
    (void)pthread_mutex_lock(&order->lock);
    enum precedence_verdict verdict = precedence_judge(&order->precedence, shard, at, &other);
    if (verdict != PRECEDENCE_FREE && wait_ms > 0) {
        const struct timespec until = clock_after_ms(wait_ms);
        const enum precedence_verdict first = verdict;
        uint32_t *count = first == PRECEDENCE_WAITS ? &order->waiting : &order->unknown;
        ++*count;
        (void)pthread_cond_signal(&order->wanted);
        while (verdict == first && clock_wait(&order->judged, &order->lock, until)) {
            verdict = precedence_judge(&order->precedence, shard, at, &other);
        }
        --*count;
    }
    if (why != NULL && verdict == PRECEDENCE_WAITS) {
        (void)error_set(why, STATUS_BUSY,
                        "a record of shard %u waits until shard %u has delivered an earlier change "
                        "of its key",
                        shard, other);
    } else if (why != NULL && verdict == PRECEDENCE_UNKNOWN) {
        (void)error_set(why, STATUS_BUSY,
                        "the topic has grown, so a key's changes may be in any shard, and %s",
                        order->hindrance.text);
    }
    (void)pthread_mutex_unlock(&order->lock);
    return verdict;
}

/* ---- checkpoints ---- */

static struct window_mark checkpoint_mark(struct weir_app_position position)
{
    return position.type == WEIR_APP_SHARD_END ? PRECEDENCE_END
           : position.type == WEIR_APP_AT_OFFSET
               ? (struct window_mark){position.offset, position.sub_sequence}
               : (struct window_mark){0};
}

/* A shard below one with a lease, that has none itself, has expired or had nothing to deliver.
 * *next: the first shard that no earlier page has covered. */
NODISCARD static enum status note_checkpoints(struct watch *w, const struct weir_apps *page,
                                              uint32_t *next)
{
    struct key_order *order = w->order;
    enum status status = STATUS_OK;
    (void)pthread_mutex_lock(&order->lock);
    for (size_t i = 0; i < page->lease_count && order->generation == w->generation; i++) {
        const struct weir_app_lease *lease = &page->leases[i];
        for (; strcmp(lease->stream, order->stream) == 0 && *next <= lease->shard; ++*next) {
            enum status one = precedence_checkpoint(
                &order->precedence, *next,
                *next == lease->shard ? checkpoint_mark(lease->checkpoint) : PRECEDENCE_END);
            status = one == STATUS_NO_MEMORY ? one : status;
            if (one == STATUS_OK) {
                w->moved_ms = clock_steady_ms();
                w->pause_ms = PAUSE_MIN_MS;
                w->stall_ms = w->scan.round > 0 ? STALL_MS : w->stall_ms;
            }
        }
    }
    (void)pthread_cond_broadcast(&order->judged);
    (void)pthread_mutex_unlock(&order->lock);
    return status;
}

/* `begins`: the scan is closed, and is to begin at these checkpoints. */
NODISCARD static enum status fetch_checkpoints(struct watch *w, bool begins, struct error *error)
{
    const struct delivery *delivery = w->order->delivery;
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%s", delivery->name);
    struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = application};
    enum status status = STATUS_OK;
    uint32_t next = 0;
    do {
        struct weir_apps *page = NULL;
        struct weir_error why = {0};
        if (weir_app(delivery->worker->client, &request, WORKER_CALL_MS, &page, &why) != WEIR_OK) {
            return error_set(error, STATUS_UNAVAILABLE, "the checkpoints are not known: %s",
                             why.text);
        }
        if (note_checkpoints(w, page, &next) != STATUS_OK) {
            status = error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        for (size_t i = 0; i < page->lease_count && status == STATUS_OK; i++) {
            const struct weir_app_lease *lease = &page->leases[i];
            if (begins && strcmp(lease->stream, w->order->stream) == 0 &&
                lease->checkpoint.type != WEIR_APP_SHARD_END && !lease->waits_for_parents) {
                status = scan_add(&w->scan, lease, error);
            }
            request.after_stream_id = lease->stream_id;
            request.after_shard = lease->shard;
        }
        request.has_after = page->more;
        weir_apps_free(page);
    } while (request.has_after && status == STATUS_OK);
    return status;
}

/* ---- the thread ---- */

/* A window that others wait for does not wait for its interval. Returns whether any lane has records. */
static bool cut_awaited_windows(const struct watch *w)
{
    struct key_order *order = w->order;
    bool has_records = false;
    (void)pthread_mutex_lock(&order->delivery->lock);
    LIST_FOR_EACH (node, &order->delivery->lanes) {
        struct lane *lane = CONTAINER_OF(node, struct lane, node);
        (void)pthread_mutex_lock(&lane->lock);
        const struct window *window = &lane->window;
        has_records |= window->open.records > 0;
        bool is_due = window->open.records > 0 && window->under_way == WINDOW_WAIT &&
                      (w->is_full || order_is_awaited(order, weir_lease_shard_number(lane->lease),
                                                      window->open.from));
        (void)pthread_mutex_unlock(&lane->lock);
        if (is_due) {
            lane_input(lane, &(struct window_input){.type = WINDOW_CUT});
        }
    }
    (void)pthread_mutex_unlock(&order->delivery->lock);
    return has_records;
}

static void close_scan(struct watch *w)
{
    scan_close(&w->scan);
    order_forget(w->order);
    w->generation = 0;
    w->is_full = false;
}

/* The awaited record may have expired before its lane has read it, so that no checkpoint will pass it.
 * A new scan does not see it either. */
static bool has_stalled(struct watch *w, bool is_waiting, uint64_t now_ms)
{
    bool is_stalled = (is_waiting || w->is_full) && now_ms >= w->moved_ms + w->stall_ms;
    w->moved_ms = is_stalled ? now_ms : w->moved_ms;
    w->stall_ms *= is_stalled ? 2 : 1;
    return is_stalled;
}

/* OK: it has noted records, and there may be more. BUSY: nothing is to be done for now. */
NODISCARD static enum status scan_on(struct watch *w, struct error *error)
{
    struct key_order *order = w->order;
    enum status status = w->is_full
                             ? error_set(error, STATUS_BUSY,
                                         "%d keys wait for the other shards' checkpoints", KEYS_MAX)
                             : scan_read(&w->scan, error);
    (void)pthread_mutex_lock(&order->lock);
    if (order->generation == w->generation && (status == STATUS_OK || status == STATUS_BUSY)) {
        if (scan_note(&w->scan, &order->precedence) != STATUS_OK) {
            status = error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        w->is_full = precedence_size(&order->precedence) >= KEYS_MAX;
        (void)pthread_cond_broadcast(&order->judged);
    }
    (void)pthread_mutex_unlock(&order->lock);
    return status;
}

/* As scan_on(). */
NODISCARD static enum status take_turn(struct watch *w, struct error *error)
{
    struct key_order *order = w->order;
    uint64_t now_ms = clock_steady_ms();
    (void)pthread_mutex_lock(&order->lock);
    uint64_t generation = order->generation;
    bool is_waiting = order->waiting > 0;
    bool is_wanted = is_waiting || order->unknown > 0;
    (void)pthread_mutex_unlock(&order->lock);
    bool is_slow_turn = now_ms >= w->cut_ms + CUT_EVERY_MS;
    if (is_slow_turn) {
        w->cut_ms = now_ms;
        is_wanted |= cut_awaited_windows(w);
    }
    w->busy_ms = is_wanted ? now_ms : w->busy_ms;
    if (now_ms >= w->busy_ms + REST_AFTER_MS || has_stalled(w, is_waiting, now_ms)) {
        close_scan(w);
        return error_set(error, STATUS_BUSY, "they are being read");
    }
    if (w->generation != generation) {
        scan_close(&w->scan);
        w->generation = generation;
        w->is_full = false;
        w->moved_ms = now_ms;
        return fetch_checkpoints(w, true, error);
    }
    bool prunes = now_ms >= w->pruned_ms + PRUNE_EVERY_MS;
    /* Without the controllers no checkpoint moves, so a failure changes nothing. */
    if ((prunes || (is_waiting && (is_slow_turn || w->has_paused))) &&
        fetch_checkpoints(w, false, error) == STATUS_OK && prunes) {
        (void)pthread_mutex_lock(&order->lock);
        precedence_prune(&order->precedence);
        (void)pthread_mutex_unlock(&order->lock);
    }
    w->pruned_ms = prunes ? now_ms : w->pruned_ms;
    return scan_on(w, error);
}

static void *keep_order(void *context)
{
    struct key_order *order = context;
    struct watch w = {.order = order,
                      .scan = {.client = order->delivery->worker->client, .stream = order->stream},
                      .pause_ms = PAUSE_MIN_MS,
                      .stall_ms = STALL_MS};
    for (bool is_stopping = false; !is_stopping;) {
        struct error error = {.text = "they are being read"};
        enum status status = take_turn(&w, &error);
        if (status != STATUS_OK && status != STATUS_BUSY) {
            close_scan(&w);
            clock_sleep_ms(PAUSE_MAX_MS);
        }
        (void)pthread_mutex_lock(&order->lock);
        order->hindrance = error;
        if (status == STATUS_BUSY && !order->is_stopping) {
            bool is_wanted = order->waiting + order->unknown > 0;
            (void)clock_wait(&order->wanted, &order->lock,
                             clock_after_ms(is_wanted ? w.pause_ms : PAUSE_MAX_MS));
        }
        w.pause_ms =
            status == STATUS_OK ? PAUSE_MIN_MS : min_u64(w.pause_ms + w.pause_ms / 4, PAUSE_MAX_MS);
        w.has_paused = status != STATUS_OK;
        is_stopping = order->is_stopping;
        (void)pthread_mutex_unlock(&order->lock);
    }
    scan_close(&w.scan);
    return NULL;
}

struct key_order *order_start(struct delivery *delivery, const char *stream)
{
    struct key_order *order = malloc(sizeof(*order));
    if (order == NULL) {
        return NULL;
    }
    *order = (struct key_order){.delivery = delivery,
                                .lock = PTHREAD_MUTEX_INITIALIZER,
                                .judged = PTHREAD_COND_INITIALIZER,
                                .wanted = PTHREAD_COND_INITIALIZER,
                                .generation = 1};
    (void)snprintf(order->stream, sizeof(order->stream), "%s", stream);
    if (pthread_create(&order->thread, NULL, keep_order, order) != 0) {
        free(order);
        return NULL;
    }
    return order;
}

void order_stop(struct key_order *order)
{
    if (order == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&order->lock);
    order->is_stopping = true;
    (void)pthread_cond_signal(&order->wanted);
    (void)pthread_mutex_unlock(&order->lock);
    (void)pthread_join(order->thread, NULL);
    precedence_release(&order->precedence);
    (void)pthread_cond_destroy(&order->judged);
    (void)pthread_cond_destroy(&order->wanted);
    (void)pthread_mutex_destroy(&order->lock);
    free(order);
}
