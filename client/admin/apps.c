/* Applications that consume streams: one call for all that can be done with them. */
#include <weir/app.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/admin/admin.h"
#include "client/admin/app_group.h"
#include "proto/schema/lease.pb-c.h"

/* The size of the public struct is fixed. */
struct whole_apps {
    struct weir_apps apps;
    char ***streams; /* of each application */
};

const char *const *weir_apps_streams(const struct weir_apps *apps, size_t index)
{
    static const char *const none[] = {NULL};
    const struct whole_apps *whole = (const struct whole_apps *)apps;
    return index < apps->app_count ? (const char *const *)whole->streams[index] : none;
}

void weir_apps_free(struct weir_apps *apps)
{
    if (apps != NULL) {
        struct whole_apps *whole = (struct whole_apps *)apps;
        for (size_t i = 0; i < apps->app_count; i++) {
            free((void *)whole->streams[i]);
        }
        free((void *)whole->streams);
        free(apps->apps);
        free(apps->workers);
        free(apps->kinds);
        free(apps->leases);
        free(apps);
    }
}

/* ---- the answer ---- */

static void parse_position(const Weir__LeasePosition *from, struct weir_app_position *to)
{
    if (from != NULL) {
        to->type = (enum weir_app_position_type)from->type;
        to->offset = from->offset;
        to->sub_sequence = from->sub_sequence;
        to->timestamp_ms =
            from->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP ? from->timestamp_ms : 0;
    }
}

static void parse_app(const Weir__AppInfo *from, struct weir_app *to)
{
    (void)snprintf(to->name, sizeof(to->name), "%s", from->name);
    to->created_ms = from->created_ms;
    to->workers = from->workers;
    to->leases = from->leases;
    to->finished = from->finished;
    to->unowned = from->unowned;
}

/* One block: the list, and behind it the names. NULL: out of memory. */
static char **parse_streams(const Weir__AppInfo *from)
{
    size_t list_bytes = (from->n_streams + 1) * sizeof(char *), count = 0;
    char **list = calloc(1, list_bytes + from->n_streams * WEIR_APP_STREAM_BYTES);
    for (size_t i = 0; list != NULL && i < from->n_streams; i++) {
        if (from->streams[i]->name[0] != '\0') { /* else it was deleted */
            list[count] = (char *)list + list_bytes + count * WEIR_APP_STREAM_BYTES;
            (void)snprintf(list[count++], WEIR_APP_STREAM_BYTES, "%s", from->streams[i]->name);
        }
    }
    return list;
}

static void parse_worker(const Weir__LeaseWorkerInfo *from, struct weir_app_worker *to)
{
    (void)snprintf(to->name, sizeof(to->name), "%s", from->name);
    to->joined_ms = from->joined_ms;
    to->seen = from->seen;
    to->age_ms = from->age_ms;
    to->leases = from->leases;
    to->bytes_per_s = from->bytes_per_s;
    to->draining = from->draining;
}

static void parse_lease(const Weir__LeaseInfo *from, struct weir_app_lease *to)
{
    to->stream_id = (uint32_t)(from->shard >> 32);
    to->shard = (uint32_t)from->shard;
    (void)snprintf(to->stream, sizeof(to->stream), "%s", from->stream);
    (void)snprintf(to->owner, sizeof(to->owner), "%s", from->worker);
    (void)snprintf(to->stuck, sizeof(to->stuck), "%s", from->stuck);
    to->counter = from->counter;
    parse_position(from->checkpoint, &to->checkpoint);
    parse_position(from->pending, &to->pending);
    to->has_pending = from->pending != NULL;
    to->checkpoint_ms = from->checkpoint_ms;
    to->owned_ms = from->owned_ms;
    to->bytes_per_s = from->bytes_per_s;
    to->confirmed = from->confirmed;
    to->hand_over_ms = from->hand_over_ms;
    to->waits_for_parents = from->waits_for_parents;
}

static void *take(struct bytes body)
{
    Weir__AppReply *from = weir__app_reply__unpack(NULL, body.size, body.data);
    struct whole_apps *whole = from != NULL ? calloc(1, sizeof(*whole)) : NULL;
    struct weir_apps *apps = whole != NULL ? &whole->apps : NULL;
    if (apps != NULL) {
        apps->apps = calloc(from->n_applications + 1, sizeof(*apps->apps));
        apps->kinds = calloc(from->n_applications + 1, sizeof(*apps->kinds));
        whole->streams = calloc(from->n_applications + 1, sizeof(*whole->streams));
        apps->workers = calloc(from->n_workers + 1, sizeof(*apps->workers));
        apps->leases = calloc(from->n_leases + 1, sizeof(*apps->leases));
        bool is_whole = apps->apps != NULL && apps->kinds != NULL && whole->streams != NULL &&
                        apps->workers != NULL && apps->leases != NULL;
        for (; is_whole && apps->app_count < from->n_applications; apps->app_count++) {
            const Weir__AppInfo *app = from->applications[apps->app_count];
            parse_app(app, &apps->apps[apps->app_count]);
            (void)snprintf(apps->kinds[apps->app_count], WEIR_APP_KIND_BYTES, "%s",
                           app->kind[0] == '\0' ? "weir" : app->kind);
            whole->streams[apps->app_count] = parse_streams(app);
            is_whole = whole->streams[apps->app_count] != NULL;
        }
        if (!is_whole) {
            weir_apps_free(apps);
            apps = NULL;
        }
    }
    if (apps != NULL) {
        for (; apps->worker_count < from->n_workers; apps->worker_count++) {
            parse_worker(from->workers[apps->worker_count], &apps->workers[apps->worker_count]);
        }
        for (; apps->lease_count < from->n_leases; apps->lease_count++) {
            parse_lease(from->leases[apps->lease_count], &apps->leases[apps->lease_count]);
        }
        apps->more = from->more;
        apps->term_ms = from->term_ms;
        apps->time_ms = from->time_ms;
        apps->changed = from->changed;
    }
    weir__app_reply__free_unpacked(from, NULL);
    return apps;
}

static void drop(void *apps)
{
    weir_apps_free(apps);
}

/* ---- the call ---- */

ADMIN_GIVE(give, weir_app_fn)

static enum weir_status ask(struct weir_client *client, Weir__AppControl *body,
                            const struct admin_way *way)
{
    const struct admin_question question = {
        .method = RPC_APP_CONTROL,
        .body = &body->base,
        .changes = body->action >= WEIR__APP_CONTROL__ACTION__RESET &&
                   body->action != WEIR__APP_CONTROL__ACTION__DESCRIBE_UNDO,
        .take = take,
        .drop = drop,
        .give = give,
    };
    if (body->action > WEIR__APP_CONTROL__ACTION__ADOPT) {
        body->later_action = body->action;
        body->action = WEIR__APP_CONTROL__ACTION__NONE;
    }
    return admin_ask(client, &question, way);
}

static enum weir_status refuse_names(const struct admin_way *way)
{
    return handle_error(way->error, STATUS_INVALID,
                        "names of applications and streams have 1 to 128 characters");
}

static enum weir_status control(struct weir_client *client, const struct weir_app_request *request,
                                uint64_t group, const struct admin_way *way)
{
    Weir__AppControl body = WEIR__APP_CONTROL__INIT;
    Weir__LeasePosition position = WEIR__LEASE_POSITION__INIT;
    body.in_table = request->action == WEIR_APP_DESCRIBE_KCL;
    body.action = body.in_table ? WEIR__APP_CONTROL__ACTION__DESCRIBE
                                : (Weir__AppControl__Action)request->action;
    body.application = admin_text(request->application);
    body.stream = admin_text(request->stream);
    if (strlen(body.application) >= WEIR_APP_NAME_BYTES ||
        strlen(body.stream) >= WEIR_APP_STREAM_BYTES ||
        (body.application[0] == '\0' && request->action != WEIR_APP_LIST)) {
        return refuse_names(way);
    }
    position.type = (Weir__LeasePositionType)request->position.type;
    position.offset = request->position.offset;
    position.sub_sequence = request->position.sub_sequence;
    position.timestamp_ms = request->position.timestamp_ms;
    body.position = &position;
    body.has_shard = request->has_shard;
    body.shard = (uint64_t)request->stream_id << 32 | request->shard;
    body.force = request->force;
    body.group = group;
    body.has_after = request->has_after;
    body.after = (uint64_t)request->after_stream_id << 32 | request->after_shard;
    return ask(client, &body, way);
}

enum weir_status weir_app_async(struct weir_client *client, const struct weir_app_request *request,
                                uint32_t timeout_ms, weir_app_fn *got, void *context)
{
    return control(client, request, 0, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_app(struct weir_client *client, const struct weir_app_request *request,
                          uint32_t timeout_ms, struct weir_apps **out, struct weir_error *error)
{
    return control(client, request, 0, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status admin_app_in_group(struct weir_client *client,
                                    const struct weir_app_request *request, uint64_t group,
                                    uint32_t timeout_ms, struct weir_apps **out,
                                    struct weir_error *error)
{
    return control(client, request, group, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_app_adopt(struct weir_client *client, const char *adopted,
                                const char *application, uint32_t timeout_ms,
                                struct weir_apps **out, struct weir_error *error)
{
    Weir__AppControl body = WEIR__APP_CONTROL__INIT;
    const struct admin_way *way = ADMIN_WAIT(timeout_ms, out, error);
    body.action = WEIR__APP_CONTROL__ACTION__ADOPT;
    body.application = admin_text(application);
    body.adopted = admin_text(adopted);
    if (body.application[0] == '\0' || strlen(body.application) >= WEIR_APP_NAME_BYTES ||
        body.adopted[0] == '\0') {
        return refuse_names(way);
    }
    return ask(client, &body, way);
}
