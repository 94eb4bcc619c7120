/* Looks at the definitions several times a second, begins and ends deliveries, and reports. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"

enum {
    LOOK_MS = 250,
    REPORT_MS = 2000,
    CALL_MS = 5000,
    WORKERS_MIN = 2, /* of a delivery, and one more for each shard of its stream */
    COUNT_AGAIN_MS = 60000,
    REFUSED_AGAIN_MS = 2000,
    COUNTED_AT_ONCE = 5, /* streams that are asked for their shards in one look */
};

static struct delivery *find(struct worker *worker, uint64_t id)
{
    LIST_FOR_EACH (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (delivery->id == id) {
            return delivery;
        }
    }
    return NULL;
}

/* ---- targets ---- */

/* Who is to sign for a search service is another target, which an administrator has made. */
static void take_role(struct worker *worker, struct place *place)
{
    struct target *to = &place->target;
    struct place *role = to->role[0] == '\0' ? NULL : place_find(worker, false, to->role);
    if (role != NULL && role->target.type == TARGET_S3) {
        memcpy(to->region, role->target.region, sizeof(to->region));
        memcpy(to->access_key, role->target.access_key, sizeof(to->access_key));
        memcpy(to->secret, role->target.secret, sizeof(to->secret));
        memcpy(to->session_token, role->target.session_token, sizeof(to->session_token));
    }
    place->role_changed_ms = role == NULL ? 0 : role->changed_ms;
    place_drop(role);
}

static bool role_has_changed(struct worker *worker, const struct place *place)
{
    const char *name = place->target.role;
    struct place *role = name[0] == '\0' ? NULL : place_find(worker, false, name);
    bool changed =
        name[0] != '\0' && (role == NULL ? 0 : role->changed_ms) != place->role_changed_ms;
    place_drop(role);
    return changed;
}

/* False: the controllers could not answer now. *out is NULL then, and when the target is refused or
 * not understood; that is logged. */
static bool fetch_place(struct worker *worker, bool is_own, const char *name, struct place **out)
{
    const char *kind = is_own ? TARGET_OWN_KIND : TARGET_KIND;
    const struct weir_define_options options = {.what = WEIR_DEFINE_GET,
                                                .definition = {.kind = kind, .name = name}};
    struct weir_definitions *list = NULL;
    struct weir_error why = {0};
    struct error error = {0};
    if (weir_define(worker->client, &options, CALL_MS, &list, &why) != WEIR_OK) {
        trace(TRACE_WARNING, "delivery", "target %s: %s", name, why.text);
        return !status_is_retryable((enum status)why.status);
    }
    struct place *place = calloc(1, sizeof(*place));
    bool is_fetched = place != NULL;
    if (place != NULL) {
        const struct weir_definition *from = &list->definitions[0];
        atomic_init(&place->references, 1);
        (void)snprintf(place->name, sizeof(place->name), "%s", name);
        place->is_own = is_own;
        place->definition = from->id;
        place->changed_ms = from->changed_ms;
        if (target_parse(bytes_of(from->body, from->body_size), &place->target, &error) !=
            STATUS_OK) {
            trace(TRACE_WARNING, "delivery", "target %s: %s", name, error.text);
            place_drop(place);
            place = NULL;
        } else {
            for (size_t i = 0; i < from->secret_count; i++) {
                target_take_secret(&place->target, from->secrets[i].name,
                                   bytes_of(from->secrets[i].value, from->secrets[i].size));
            }
            take_role(worker, place);
            place->target.is_given = !is_own;
        }
    }
    weir_definitions_free(list);
    *out = place;
    return is_fetched;
}

/* One goes, another comes, or one becomes another: whoever looks for its name finds one of them. */
static void replace_place(struct worker *worker, struct place *old, struct place *new)
{
    (void)pthread_mutex_lock(&worker->lock);
    if (old != NULL) {
        list_remove(&old->node);
    }
    if (new != NULL) {
        list_push(&worker->places, &new->node);
    }
    (void)pthread_mutex_unlock(&worker->lock);
    place_drop(old);
    atomic_fetch_add(&worker->places_changed, 1);
}

static bool is_listed(const struct weir_definitions *list, const struct place *place)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->definitions[i].name, place->name) == 0) {
            return true;
        }
    }
    return false;
}

/* False: look again. */
static bool look_at_target(struct worker *worker, bool is_own, const struct weir_definition *row)
{
    struct place *old = place_find(worker, is_own, row->name), *new = NULL;
    bool is_same = old != NULL && old->definition == row->id &&
                   old->changed_ms == row->changed_ms && !role_has_changed(worker, old);
    bool is_known = is_same || fetch_place(worker, is_own, row->name, &new);
    if (new != NULL) {
        replace_place(worker, old, new);
    }
    place_drop(old);
    return is_known;
}

/* Fetches the targets that are new or have changed, with their secrets. False: look again. */
static bool look_at_targets(struct worker *worker, bool is_own)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = is_own ? TARGET_OWN_KIND : TARGET_KIND}};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    if (weir_define(worker->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        trace(TRACE_WARNING, "delivery", "the targets cannot be read: %s", error.text);
        return false;
    }
    bool are_known = true;
    for (size_t i = 0; i < list->count && are_known; i++) {
        are_known = look_at_target(worker, is_own, &list->definitions[i]);
    }
    LIST_FOR_EACH_SAFE (node, &worker->places) { /* which nobody else changes */
        struct place *place = CONTAINER_OF(node, struct place, node);
        if (place->is_own == is_own && !is_listed(list, place)) {
            replace_place(worker, place, NULL);
        }
    }
    weir_definitions_free(list);
    return are_known;
}

/* ---- definitions ---- */

static void look_at(struct worker *worker, const struct weir_definition *row)
{
    struct delivery *delivery = find(worker, row->id);
    if (row->paused) {
        if (delivery != NULL) {
            delivery_end(delivery);
        }
        return;
    }
    if (delivery == NULL) {
        delivery = delivery_new(worker, row->name, row->id);
        if (delivery == NULL) {
            return;
        }
        list_push(&worker->all, &delivery->node);
    }
    if (delivery->plan == NULL || delivery->plan->version != row->version ||
        delivery->run != row->run) {
        struct error error = {0};
        if (delivery->refused == row->version &&
            clock_steady_ms() - delivery->refused_ms < REFUSED_AGAIN_MS) {
            worker->revision = 0;
            return;
        }
        uint32_t run = 0;
        struct plan *plan = plan_fetch(worker, row->name, 0, &run, &error);
        if (plan == NULL) {
            delivery_block(delivery, error.text);
            delivery->refused = row->version;
            delivery->refused_ms = clock_steady_ms();
            worker->revision = 0; /* look again */
            return;
        }
        bool moved =
            delivery->plan != NULL && (delivery->poller != NULL || plan->spec.from_queue ||
                                       strcmp(delivery->plan->spec.source, plan->spec.source) != 0);
        delivery_block(delivery, "");
        delivery_update(delivery, plan, run);
        if (moved) { /* it needs another consumer or poller, which the next look opens */
            delivery_end(delivery);
            worker->revision = 0;
        }
    }
}

static void end_deleted(struct worker *worker, const struct weir_definitions *list)
{
    LIST_FOR_EACH_SAFE (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (!definitions_have(list, delivery->id)) {
            delivery_end(delivery);
        }
    }
}

/* ---- releases and trials ---- */

/* False: look again. */
static bool look_at_releases(struct worker *worker)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_RELEASE_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    if (weir_define(worker->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        return false;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct release_order order;
        struct delivery *delivery =
            release_order_parse(bytes_of(row->body, row->body_size), &order) == STATUS_OK
                ? find(worker, order.delivery)
                : NULL;
        if (delivery != NULL) {
            atomic_store(&delivery->released_version, (uint32_t)order.version);
        }
    }
    weir_definitions_free(list);
    return true;
}

/* False: look again. */
static bool look_at_trials(struct worker *worker)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                .definition = {.kind = SPEC_TEST_KIND}};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    while (!list_empty(&worker->trials)) {
        free(CONTAINER_OF(list_pop(&worker->trials), struct trial, node));
    }
    if (weir_define(worker->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        return false;
    }
    for (size_t i = 0; i < list->count; i++) {
        struct trial *trial = calloc(1, sizeof(*trial));
        if (trial != NULL) {
            trial->definition = list->definitions[i].id;
            trial_run(worker, list->definitions[i].name, trial->text);
            list_push(&worker->trials, &trial->node);
        }
    }
    weir_definitions_free(list);
    return true;
}

/* ---- reports ---- */

struct reports {
    struct weir_report *list;
    struct json *texts; /* of the first `count` */
    size_t count, all;
};

static void reports_release(struct reports *reports)
{
    for (size_t i = 0; i < reports->count; i++) {
        json_release(&reports->texts[i]);
    }
    free(reports->list);
    free(reports->texts);
}

static void add_report(struct reports *to, uint64_t definition, struct bytes body)
{
    to->list[to->all++] =
        (struct weir_report){.definition = definition, .body = body.data, .body_size = body.size};
}

/* Of itself, of deliveries with news, of what was tried or is put again. */
static void write_reports(struct worker *worker, uint64_t now_ms, struct reports *out)
{
    size_t count = atomic_load(&worker->deliveries) + 1, trials = 0;
    LIST_FOR_EACH (node, &worker->redrives) {
        count++;
    }
    LIST_FOR_EACH (node, &worker->trials) {
        trials++;
    }
    out->list = calloc(count + trials + 1, sizeof(*out->list));
    out->texts = calloc(count, sizeof(*out->texts));
    if (out->list == NULL || out->texts == NULL) {
        return;
    }
    add_report(out, MEMBERS_DEFINITION, bytes_of_string(worker->self));
    LIST_FOR_EACH (node, &worker->redrives) {
        struct json *text = &out->texts[out->count++];
        uint64_t definition = redrive_report(node, text);
        if (!text->failed) {
            add_report(out, definition, buf_bytes(&text->out));
        }
    }
    LIST_FOR_EACH (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        bool joined = delivery_is_open(delivery) || delivery->trouble[0] != '\0';
        if (out->count == count) {
            break;
        }
        struct json *text = &out->texts[out->count];
        if (joined && delivery_report(delivery, now_ms, text)) {
            out->count++;
            add_report(out, delivery->id, buf_bytes(&text->out));
        }
    }
    LIST_FOR_EACH (node, &worker->trials) {
        const struct trial *trial = CONTAINER_OF(node, struct trial, node);
        add_report(out, trial->definition, bytes_of_string(trial->text));
    }
}

/* The metrics are read on another thread, which must not look at worker.all. */
static void publish_waiting(struct worker *worker, uint64_t now_ms)
{
    size_t count = 0;
    struct waiting *all = calloc(atomic_load(&worker->deliveries) + 1, sizeof(*all));
    LIST_FOR_EACH (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (all != NULL) {
            memcpy(all[count].name, delivery->name, sizeof(all[count].name));
            all[count++].ms = delivery_waiting_ms(delivery, now_ms);
        }
    }
    (void)pthread_mutex_lock(&worker->lock);
    free(worker->waiting);
    worker->waiting = all;
    worker->waiting_count = count;
    (void)pthread_mutex_unlock(&worker->lock);
}

/* ---- who delivers what ---- */

/* Its stream's shards, as far as it matters: when there are more workers than each delivery has. */
static void count_shards(struct worker *worker, struct delivery *delivery, uint64_t now_ms)
{
    struct weir_stream *stream = NULL;
    struct weir_error error;
    if (weir_stream_describe(worker->client, delivery->plan->spec.source, false, CALL_MS, &stream,
                             &error) == WEIR_OK) {
        delivery->shards = stream->shard_count;
        weir_stream_free(stream);
    }
    delivery->shards_at_ms = now_ms;
}

/* Joins those that are this worker's, and leaves others to the others. */
static void join(struct worker *worker, uint64_t now_ms)
{
    unsigned counted = 0;
    LIST_FOR_EACH_SAFE (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        /* One worker polls a queue, so that its concurrency limit holds for the cluster. */
        bool polls = delivery->plan != NULL && delivery->plan->spec.from_queue;
        bool many = worker->members.count >= WORKERS_MIN && delivery->plan != NULL && !polls;
        if (many && counted < COUNTED_AT_ONCE &&
            (delivery->shards == 0 || now_ms - delivery->shards_at_ms > COUNT_AGAIN_MS)) {
            count_shards(worker, delivery, now_ms);
            counted++;
        }
        if (members_join(&worker->members, worker->self, delivery->id,
                         polls ? 1 : WORKERS_MIN + delivery->shards)) {
            delivery_open(delivery, now_ms);
        } else if (delivery_is_open(delivery)) {
            delivery_end(delivery); /* and is known anew at the next look */
            worker->revision = 0;
        }
    }
}

/* ---- the thread ---- */

static void look(struct worker *worker, uint64_t now_ms, bool report)
{
    AUTO(reports_release) struct reports reports = {0};
    if (report) {
        write_reports(worker, now_ms, &reports);
    }
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST,
        .definition = {.kind = SPEC_KIND, .id = MEMBERS_DEFINITION},
        .since = worker->revision,
        .want_reports = report,
        .reports = reports.list,
        .report_count = reports.all};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    if (weir_define(worker->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        trace(TRACE_WARNING, "delivery", "the definitions cannot be read: %s", error.text);
        return;
    }
    if (report) {
        members_take(&worker->members, list, worker->self);
    }
    if (list->revision != worker->revision) {
        bool known = look_at_targets(worker, false) && look_at_targets(worker, true);
        worker->revision = known ? list->revision : 0;
        end_deleted(worker, list);
        /* A window takes a target that it does not find for a deleted one. */
        for (size_t i = 0; i < list->count && known; i++) {
            look_at(worker, &list->definitions[i]);
        }
        if (!look_at_releases(worker) || !look_at_trials(worker) || !redrives_look(worker)) {
            worker->revision = 0;
        }
    }
    weir_definitions_free(list);
    join(worker, now_ms);
}

static bool wait_for_next(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->lock);
    if (!worker->quit) {
        (void)clock_wait(&worker->wake, &worker->lock, clock_after_ms(LOOK_MS));
    }
    bool goes_on = !worker->quit;
    (void)pthread_mutex_unlock(&worker->lock);
    return goes_on;
}

void keeper_run(struct worker *worker)
{
    uint64_t reported_ms = 0;
    do {
        uint64_t now = clock_steady_ms();
        LIST_FOR_EACH (node, &worker->all) { /* a quiet one's share shrinks when others gather */
            memory_make_room(CONTAINER_OF(node, struct delivery, node));
        }
        bool report = now - reported_ms >= REPORT_MS || !list_empty(&worker->trials) ||
                      !list_empty(&worker->redrives);
        reported_ms = report ? now : reported_ms;
        if (report) {
            publish_waiting(worker, now);
        }
        look(worker, now, report);
    } while (wait_for_next(worker));
    redrives_end(worker);
    while (!list_empty(&worker->all)) {
        delivery_end(CONTAINER_OF(worker->all.next, struct delivery, node));
    }
    while (!list_empty(&worker->places)) {
        replace_place(worker, CONTAINER_OF(worker->places.next, struct place, node), NULL);
    }
    while (atomic_load(&worker->deliveries) > 0) { /* each hands its shards over */
        clock_sleep_ms(10);
    }
    (void)pthread_mutex_lock(&worker->lock);
    free(worker->waiting);
    worker->waiting = NULL;
    worker->waiting_count = 0;
    (void)pthread_mutex_unlock(&worker->lock);
}
