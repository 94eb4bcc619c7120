#include "apps/delivery/destination/iceberg/committer.h"

#include <stdio.h>

#include <weir/app.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    GATHER_MS_MAX = 5000, /* how long a commit waits for the windows that were cut for it */
    GATHER_STEP_MS = 10,
    STOP_CHECK_MS = 100,
    REDRIVE_MARKS_KEPT = 100,
    UPKEEP_FIRST_MS = 20 * 1000,
    UPKEEP_EVERY_MS = 60 * 60 * 1000,
    UPKEEP_AFTER_CONFLICT_MS = 60 * 1000,
    CACHE_PART = 4, /* of the worker's memory, which the caches of all tables take beside it */
};

/* ---- marks ---- */

static uint64_t cluster_hash(const struct worker *worker)
{
    return crc32c(0, worker->process->cluster, strlen(worker->process->cluster));
}

/* Without stored results, a repetition's function may route other records to a table. A mark with
 * another tag then repeats some of them, where the same tag would lose some. */
static uint64_t mark_tag(const struct transfer *t, const struct parcel *parcel)
{
    if (t->lane == NULL || t->plan->table_count == 0 || t->plan->spec.function[0] == '\0') {
        return parcel->origin.run;
    }
    struct group group = *parcel->group;
    group_set_digest(&group, false);
    return parcel->origin.run ^ get_u32(group.digest);
}

struct table_mark committer_mark(const struct transfer *t, const struct parcel *parcel)
{
    uint8_t numbers[12], digest[SHA256_BYTES];
    const char *stream = t->lane == NULL ? "" : weir_lease_stream(t->lane->lease);
    struct sha256 hash = sha256_begin();
    put_u64(numbers, parcel->origin.shard);
    put_u32(numbers + 8, parcel->origin.part);
    sha256_add(&hash, bytes_of(numbers, sizeof(numbers)));
    sha256_add(&hash, bytes_of(stream, strlen(stream) + 1));
    sha256_add(&hash, parcel->group->id);
    sha256_end(&hash, digest);
    return (struct table_mark){.cluster = cluster_hash(t->worker),
                               .delivery = parcel->origin.delivery,
                               .shard = parcel->shard,
                               .source = get_u64(digest),
                               .tag = mark_tag(t, parcel),
                               .offset = parcel->to_offset,
                               .sub_sequence = parcel->to_sub_sequence};
}

/* Sets is_needed for the delivery's marks, except for those of shards that it has finished. A shard
 * above all that are listed may be newer than the list. */
static void find_unfinished(const struct delivery *delivery, const struct table_mark *marks,
                            size_t count, bool *is_needed)
{
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%s", delivery->name);
    struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = application};
    uint64_t first_unknown = 0;
    do {
        struct weir_apps *page = NULL;
        struct weir_error error = {0};
        if (weir_app(delivery->worker->client, &request, WORKER_CALL_MS, &page, &error) !=
            WEIR_OK) {
            trace(TRACE_INFO, "delivery", "%s keeps its old marks: %s", delivery->name, error.text);
            first_unknown = 0;
            break;
        }
        for (size_t at = 0; at < page->lease_count; at++) {
            const struct weir_app_lease *lease = &page->leases[at];
            for (size_t i = 0; i < count && lease->checkpoint.type != WEIR_APP_SHARD_END; i++) {
                is_needed[i] |= marks[i].delivery == delivery->id && marks[i].shard == lease->shard;
            }
            first_unknown = max_u64(first_unknown, (uint64_t)lease->shard + 1);
            request.after_stream_id = lease->stream_id;
            request.after_shard = lease->shard;
        }
        request.has_after = page->more;
        weir_apps_free(page);
    } while (request.has_after);
    for (size_t i = 0; i < count; i++) {
        is_needed[i] |= marks[i].delivery == delivery->id && marks[i].shard >= first_unknown;
    }
}

static int newest_mark_first(const void *a, const void *b)
{
    const struct table_mark *x = a, *y = b;
    return (x->sequence_number < y->sequence_number) - (x->sequence_number > y->sequence_number);
}

/* Those of finished shards, of earlier deliveries that are deleted, and of all but the last redrives. */
static size_t find_obsolete_marks(void *context, struct table_mark *marks, size_t count)
{
    const struct transfer *t = context;
    AUTO(free_pointer) bool *is_needed = count == 0 ? NULL : calloc(count, sizeof(bool));
    if (is_needed == NULL) {
        return 0;
    }
    array_sort(marks, count, sizeof(*marks), newest_mark_first);
    struct weir_definitions *list = NULL;
    if (t->lane != NULL) {
        find_unfinished(t->lane->delivery, marks, count, is_needed);
        list = worker_list(t->worker->client, SPEC_KIND, false);
    }
    uint64_t own = t->parcel.origin.delivery, cluster = cluster_hash(t->worker);
    bool knows_earlier = list != NULL && definitions_have(list, own);
    size_t obsolete = 0, redrives = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t id = marks[i].delivery;
        if (marks[i].cluster == cluster &&
            (id == 0     ? ++redrives > REDRIVE_MARKS_KEPT
             : id == own ? !is_needed[i]
                         : id < own && knows_earlier && !definitions_have(list, id))) {
            marks[obsolete++] = marks[i];
        }
    }
    weir_definitions_free(list);
    return obsolete;
}

/* ---- the lanes of a delivery ---- */

struct submission {
    struct list node; /* committer.waiting */
    const struct catalog *catalog;
    const struct spec *spec;
    size_t table_number;
    struct commit_window *window;
    bool is_taken, is_done;
};

void committer_announce(const struct transfer *t)
{
    if (t->lane == NULL) {
        return;
    }
    struct delivery *delivery = t->lane->delivery;
    struct committer *c = &delivery->committer;
    uint64_t interval_ms = t->plan->spec.interval_ms;
    (void)pthread_mutex_lock(&t->lane->lock);
    uint64_t since_ms = t->lane->window.sent.since_ms;
    (void)pthread_mutex_unlock(&t->lane->lock);
    (void)pthread_mutex_lock(&delivery->lock);
    uint64_t now_ms = clock_steady_ms();
    if (now_ms >= since_ms + interval_ms && since_ms > c->cut_ms) {
        c->cut_ms = now_ms;
        c->gather_until_ms = now_ms + min_u64(interval_ms, GATHER_MS_MAX);
        LIST_FOR_EACH (node, &delivery->lanes) {
            struct lane *lane = CONTAINER_OF(node, struct lane, node);
            (void)pthread_mutex_lock(&lane->lock);
            bool is_idle = lane->window.under_way == WINDOW_WAIT;
            (void)pthread_mutex_unlock(&lane->lock);
            if (is_idle) {
                lane_input(lane, &(struct window_input){.type = WINDOW_CUT});
            }
        }
    }
    (void)pthread_mutex_unlock(&delivery->lock);
}

bool committer_lock(const struct transfer *t)
{
    if (t->lane == NULL) {
        return true;
    }
    struct delivery *delivery = t->lane->delivery;
    struct committer *c = &delivery->committer;
    (void)pthread_mutex_lock(&delivery->lock);
    while (c->is_creating && !atomic_load(t->stop)) {
        (void)clock_wait(&c->changed, &delivery->lock, clock_after_ms(STOP_CHECK_MS));
    }
    bool was_free = !c->is_creating;
    c->is_creating = true;
    (void)pthread_mutex_unlock(&delivery->lock);
    return was_free;
}

void committer_unlock(const struct transfer *t)
{
    if (t->lane != NULL) {
        struct delivery *delivery = t->lane->delivery;
        (void)pthread_mutex_lock(&delivery->lock);
        delivery->committer.is_creating = false;
        (void)pthread_cond_broadcast(&delivery->committer.changed);
        (void)pthread_mutex_unlock(&delivery->lock);
    }
}

/* Called with delivery->lock. */
static bool expects_more(struct delivery *delivery)
{
    size_t expected = 0, waiting = 0;
    LIST_FOR_EACH (node, &delivery->lanes) {
        struct lane *lane = CONTAINER_OF(node, struct lane, node);
        (void)pthread_mutex_lock(&lane->lock);
        expected += lane->window.leased && !lane->window.stopping && lane->trouble[0] == '\0' &&
                    (lane->window.open.cut || lane->window.under_way != WINDOW_WAIT);
        (void)pthread_mutex_unlock(&lane->lock);
    }
    LIST_FOR_EACH (node, &delivery->committer.waiting) {
        waiting++;
    }
    return waiting < expected;
}

static bool can_share_commit(const struct submission *a, const struct submission *b)
{
    return a->catalog->target == b->catalog->target &&
           strcmp(a->spec->table, b->spec->table) == 0 &&
           strcmp(a->spec->unique_keys, b->spec->unique_keys) == 0;
}

/* Called with delivery->lock, which is free meanwhile. */
static void commit_for_all(struct transfer *t, const struct submission *own, struct commit *commit)
{
    struct delivery *delivery = t->lane->delivery;
    struct committer *c = &delivery->committer;
    c->is_busy = true;
    commit->cache->taken = &t->worker->cached;
    commit->cache->limit = t->worker->memory / CACHE_PART;
    while (clock_steady_ms() < c->gather_until_ms && !atomic_load(t->stop) &&
           expects_more(delivery)) {
        (void)clock_wait(&c->changed, &delivery->lock, clock_after_ms(GATHER_STEP_MS));
    }
    c->gather_until_ms = 0;
    struct commit_window **tail = &commit->windows;
    LIST_FOR_EACH (node, &c->waiting) {
        struct submission *other = CONTAINER_OF(node, struct submission, node);
        other->is_taken = can_share_commit(own, other);
        if (other->is_taken) {
            *tail = other->window;
            tail = &other->window->next;
        }
    }
    *tail = NULL;
    (void)pthread_mutex_unlock(&delivery->lock);
    commit_run(commit);
    (void)pthread_mutex_lock(&delivery->lock);
    if (commit->snapshots > 0 &&
        (own->table_number == c->largest || commit->snapshots >= c->snapshots)) {
        c->largest = own->table_number;
        c->snapshots = commit->snapshots;
        c->manifests = commit->manifests;
    }
    LIST_FOR_EACH_SAFE (node, &c->waiting) {
        struct submission *other = CONTAINER_OF(node, struct submission, node);
        /* If this lane was stopped, another one tries for the rest. */
        other->is_done =
            other->is_taken && (other->window->status == STATUS_OK || !atomic_load(t->stop));
        other->is_taken = false;
        if (other->is_done) {
            list_remove(node);
        }
    }
    c->is_busy = false;
    (void)pthread_cond_broadcast(&c->changed);
}

void committer_submit(const struct sending *s, const struct catalog *catalog,
                      struct commit_window *window)
{
    struct transfer *t = s->transfer;
    AUTO(expire_backlog_release) struct expire_backlog of_redrive = {0};
    struct iceberg_cache no_cache = {0};
    struct committed_table *table =
        t->lane == NULL ? NULL : &t->lane->delivery->committer.tables[s->plan->table_number];
    struct commit commit = {.catalog = catalog,
                            .backlog = table == NULL ? &of_redrive : &table->backlog,
                            .cache = table == NULL ? &no_cache : &table->cache,
                            .windows = window,
                            .has_unique_keys = s->plan->spec.unique_keys[0] != '\0',
                            .find_obsolete = find_obsolete_marks,
                            .context = t};
    if (t->lane == NULL) {
        commit_run(&commit);
        return;
    }
    struct delivery *delivery = t->lane->delivery;
    struct committer *c = &delivery->committer;
    struct submission own = {.catalog = catalog,
                             .spec = &s->plan->spec,
                             .table_number = s->plan->table_number,
                             .window = window};
    (void)pthread_mutex_lock(&delivery->lock);
    list_push(&c->waiting, &own.node);
    while (!own.is_done && (own.is_taken || !atomic_load(t->stop))) {
        if (c->is_busy) {
            (void)clock_wait(&c->changed, &delivery->lock, clock_after_ms(STOP_CHECK_MS));
        } else {
            commit_for_all(t, &own, &commit);
        }
    }
    list_remove(&own.node);
    (void)pthread_mutex_unlock(&delivery->lock);
    if (!own.is_done) {
        window->status = error_set(&window->error, STATUS_CANCELLED, "the shard's lease has ended");
    }
}

bool committer_begin_upkeep(struct delivery *delivery, struct committed_table *table)
{
    struct committer *c = &delivery->committer;
    (void)pthread_mutex_lock(&delivery->lock);
    table->upkeep_ms =
        table->upkeep_ms != 0 ? table->upkeep_ms : clock_steady_ms() + UPKEEP_FIRST_MS;
    bool begins = !c->is_busy && clock_steady_ms() >= table->upkeep_ms;
    c->is_busy |= begins;
    (void)pthread_mutex_unlock(&delivery->lock);
    return begins;
}

void committer_end_upkeep(struct delivery *delivery, struct committed_table *table,
                          enum status status)
{
    struct committer *c = &delivery->committer;
    (void)pthread_mutex_lock(&delivery->lock);
    table->upkeep_ms = clock_steady_ms() + (status == STATUS_MORE    ? 0
                                            : status == STATUS_STALE ? UPKEEP_AFTER_CONFLICT_MS
                                                                     : UPKEEP_EVERY_MS);
    c->is_busy = false;
    (void)pthread_cond_broadcast(&c->changed);
    (void)pthread_mutex_unlock(&delivery->lock);
}
