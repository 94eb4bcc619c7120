/* The worker's copies of the targets, with their secrets. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/context/worker.h"
#include "base/trace.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/sharing.h"

struct place *place_keep(struct place *place)
{
    if (place != NULL) {
        atomic_fetch_add(&place->references, 1);
    }
    return place;
}

void place_drop(struct place *place)
{
    if (place != NULL && atomic_fetch_sub(&place->references, 1) == 1) {
        explicit_bzero(&place->target, sizeof(place->target));
        free(place);
    }
}

struct place *place_find(struct worker *worker, bool is_own, const char *name)
{
    struct place *found = NULL;
    (void)pthread_mutex_lock(&worker->lock);
    LIST_FOR_EACH (node, &worker->places) {
        struct place *place = CONTAINER_OF(node, struct place, node);
        if (place->is_own == is_own && strcmp(place->name, name) == 0) {
            found = place_keep(place);
            break;
        }
    }
    (void)pthread_mutex_unlock(&worker->lock);
    return found;
}

struct place *place_find_bound(struct worker *worker, bool is_own, const char *name,
                               const char *function, struct error *error)
{
    struct place *shared = place_find(worker, is_own, name);
    if (shared == NULL) {
        (void)error_set(error, STATUS_NOT_FOUND, "there is no target %s", name);
        return NULL;
    }
    if (!target_traits(&shared->target)->is_function ||
        (function[0] == '\0' && !target_has_patterns(&shared->target))) {
        return shared;
    }
    struct place *bound = calloc(1, sizeof(*bound));
    if (bound == NULL) {
        (void)error_set(error, STATUS_NO_MEMORY, "out of memory");
    } else {
        atomic_init(&bound->references, 1);
        memcpy(bound->name, shared->name, sizeof(bound->name));
        bound->definition = shared->definition;
        bound->changed_ms = shared->changed_ms;
        bound->target = shared->target;
        if (!target_bind_function(&bound->target, name, function[0] == '\0' ? name : function)) {
            (void)error_set(error, STATUS_NOT_FOUND, "the --functions of target %s do not match %s",
                            name, function);
            place_drop(bound);
            bound = NULL;
        }
    }
    place_drop(shared);
    return bound;
}

struct place *place_choose_function(struct worker *worker, const char *function)
{
    struct target_choice choice = {0};
    char name[SPEC_NAME_BYTES];
    (void)pthread_mutex_lock(&worker->lock);
    LIST_FOR_EACH (node, &worker->places) {
        const struct place *place = CONTAINER_OF(node, struct place, node);
        if (!place->is_own) {
            target_consider(&place->target, place->name, (struct target_query){.name = function},
                            &choice);
        }
    }
    (void)snprintf(name, sizeof(name), "%s", choice.name == NULL ? "" : choice.name);
    (void)pthread_mutex_unlock(&worker->lock);
    return place_find_bound(worker, false, name, function, &(struct error){0});
}

/* Who is to sign for a search service is another target, which an administrator has made. */
static void take_role(struct worker *worker, struct place *place)
{
    struct target *to = &place->target;
    struct place *role = to->role[0] == '\0' ? NULL : place_find(worker, false, to->role);
    struct error why;
    if (role != NULL && target_is_confined(&role->target)) {
        trace(TRACE_WARNING, "delivery",
              "target %s gets no credentials from %s, which has --buckets", place->name,
              role->name);
    } else if (role != NULL && sharing_check(&role->target, to->url, &why) != STATUS_OK) {
        trace(TRACE_WARNING, "delivery", "target %s gets no credentials from %s: %s", place->name,
              role->name, why.text);
    } else if (role != NULL && target_traits(&role->target)->has_buckets) {
        to->grant = role->target.grant;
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
    if (weir_define(worker->client, &options, WORKER_CALL_MS, &list, &why) != WEIR_OK) {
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
            if (!is_own) {
                target_set_given(&place->target, name);
            }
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

/* False: try again. */
static bool refresh_target(struct worker *worker, bool is_own, const struct weir_definition *row)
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

/* Fetches the targets that are new or have changed, with their secrets. False: try again. */
static bool refresh_kind(struct worker *worker, bool is_own)
{
    struct weir_definitions *list =
        worker_list(worker->client, is_own ? TARGET_OWN_KIND : TARGET_KIND, false);
    if (list == NULL) {
        return false;
    }
    bool are_known = true;
    /* Twice, since a catalog may be listed before the store that signs for it. */
    for (size_t i = 0; i < 2 * list->count && are_known; i++) {
        are_known = refresh_target(worker, is_own, &list->definitions[i % list->count]);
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

bool targets_refresh(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->refresh_lock);
    bool are_known = refresh_kind(worker, false) && refresh_kind(worker, true);
    (void)pthread_mutex_unlock(&worker->refresh_lock);
    return are_known;
}

void targets_release(struct worker *worker)
{
    LIST_FOR_EACH_SAFE (node, &worker->places) {
        replace_place(worker, CONTAINER_OF(node, struct place, node), NULL);
    }
}
