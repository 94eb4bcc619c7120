/* Who the handle's user is: by a controller, or else by a broker. */
#include <weir/identity.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "client/handle/result.h"
#include "proto/schema/identity.pb-c.h"
#include "proto/schema/in_arena.h"

enum { CONTROLLERS_MS = 1000 };

void weir_identity_free(struct weir_identity *identity)
{
    result_free(identity);
}

struct asking {
    struct broker_calls calls;
    Weir__GetIdentity body;
    bool tried_controllers;
};

static enum status prepare(struct broker_calls *all, const struct cluster *cluster,
                           const struct route_stream *stream, struct error *error)
{
    (void)stream;
    (void)error;
    const struct asking *a = CONTAINER_OF(all, struct asking, calls);
    return cluster_has_controller(cluster) && !a->tried_controllers
               ? STATUS_OK
               : broker_calls_to_all(all, cluster, &a->body.base);
}

static uint32_t left_ms(uint64_t deadline_ms)
{
    uint64_t now_ms = clock_steady_ms();
    return deadline_ms > now_ms ? (uint32_t)(deadline_ms - now_ms) : 1;
}

/* Brokers if no controller is connected, or if none answers soon; then the controllers for the rest
 * of the time. */
static enum weir_status ask(struct weir_client *client, struct asking *a, struct admin_read *read,
                            uint64_t deadline_ms, struct weir_error *error)
{
    enum weir_status status = broker_calls_run(client, &a->calls, left_ms(deadline_ms), error);
    if (status == WEIR_OK && a->calls.count == 0) {
        status = admin_read(client, read,
                            (uint32_t)min_u64(left_ms(deadline_ms) / 2 + 1, CONTROLLERS_MS), error);
        if (status != WEIR_UNAVAILABLE) {
            return status;
        }
        a->tried_controllers = true;
        status = broker_calls_run(client, &a->calls, left_ms(deadline_ms), error);
    }
    for (size_t i = 0; i < a->calls.count && read->reply == NULL; i++) {
        read->reply = a->calls.calls[i].reply;
    }
    return status != WEIR_OK || read->reply != NULL
               ? status
               : admin_read(client, read, left_ms(deadline_ms), error);
}

enum weir_status weir_identity_get(struct weir_client *client,
                                   const struct weir_permission *permissions, size_t count,
                                   uint32_t timeout_ms, struct weir_identity **out,
                                   struct weir_error *error)
{
    Weir__GetIdentity__Permission asked[WEIR_PERMISSIONS_MAX], *list[WEIR_PERMISSIONS_MAX];
    if (count > WEIR_PERMISSIONS_MAX) {
        return handle_error(error, STATUS_INVALID, "a call asks about at most %d permissions",
                            WEIR_PERMISSIONS_MAX);
    }
    struct weir_identity *result = result_new(sizeof(*result) + count * sizeof(bool));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct asking a = {.calls = {.prepare = prepare,
                                 .method = RPC_GET_IDENTITY,
                                 .reply_type = &weir__identity__descriptor,
                                 .needs_one = true,
                                 .arena = result_arena(result)},
                       .body = WEIR__GET_IDENTITY__INIT};
    struct admin_read read = {RPC_GET_IDENTITY, &a.body.base, a.calls.reply_type, a.calls.arena,
                              NULL};
    for (size_t i = 0; i < count; i++) {
        weir__get_identity__permission__init(&asked[i]);
        asked[i].action = admin_text(permissions[i].action);
        asked[i].resource = admin_text(permissions[i].resource);
        list[i] = &asked[i];
    }
    a.body.permissions = list;
    a.body.n_permissions = count;
    enum weir_status status =
        ask(client, &a, &read, clock_steady_ms() + handle_timeout(timeout_ms), error);
    const Weir__Identity *reply = read.reply;
    if (reply != NULL) {
        bool *allowed = (bool *)(result + 1);
        for (size_t i = 0; i < count && i < reply->n_allowed; i++) {
            allowed[i] = reply->allowed[i];
        }
        *result = (struct weir_identity){reply->name,    reply->arn, reply->account, reply->region,
                                         reply->time_ms, count,      allowed};
    }
    return result_give(result, status, out, error);
}
