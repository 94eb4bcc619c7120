/* A new destination gets more than new records: those that are stored, and the secrets that workers
 * log in with. An update that keeps the destination needs none of these permissions. Each function
 * that returns false has rejected the request. */
#include <string.h>

#include "broker/gateway/firehose/internal.h"
#include "broker/gateway/leader_call.h"
#include "broker/gateway/targets.h"
#include "lib/delivery/spec/sharing.h"

/* NULL: out of memory. One that is missing or cannot be read is empty. */
static const struct target *read_target(struct call *call, const Weir__Definition *row)
{
    struct target *target = gateway_take(call->r, sizeof(*target));
    if (target != NULL && row != NULL &&
        target_parse(bytes_of(row->body.data, row->body.len), target, &(struct error){0}) !=
            STATUS_OK) {
        memset(target, 0, sizeof(*target));
    }
    return target;
}

/* ---- secrets ---- */

static bool authorize_sharing(struct call *call, const char *target, const char *hint)
{
    return gateway_authorize_also(call->r, ACCESS_weir_ShareTarget, ACCESS_OWN,
                                  gateway_resource(call->r, ARN_TARGET, target, NULL), hint);
}

/* Redshift gets a store's secret key. A search service gets only its session token, if it has one. */
static bool authorize_store(struct call *call, const char *name)
{
    const Weir__Definition *row = gateway_find_target(call->targets, name);
    struct error error;
    const struct target *store = read_target(call, row);
    if (store == NULL) {
        return false;
    }
    if (sharing_check(store, call->config.own.url, &error) != STATUS_OK) {
        gateway_reject_denied(call->r, error.text);
        return false;
    }
    bool reveals_secret = call->kind == DESTINATION_REDSHIFT || store->worker_credentials ||
                          (row != NULL && row->n_secrets > 1);
    return !reveals_secret || store->share_with[0] != '\0' ||
           authorize_sharing(call, name, SHARING_HINT);
}

static bool authorize_secrets(struct call *call, const struct target *before)
{
    const struct target *own = &call->config.own;
    bool moves = !sharing_is_same_server(own->url, before->url);
    bool keeps_secret =
        call->stored_own != NULL && call->stored_own->n_secrets > 0 && own->secret[0] == '\0';
    if (moves && keeps_secret &&
        !authorize_sharing(
            call, "*",
            "Give the AccessKey or Password again: the stored one is not sent to another server")) {
        return false;
    }
    if (call->kind != DESTINATION_REDSHIFT) {
        return (!moves && strcmp(own->role, before->role) == 0) || authorize_store(call, own->role);
    }
    /* Windows that are under way keep their staging store, and get the new address. */
    const char *staging = call->spec.backup,
               *former = call->stored != NULL ? call->stored->backup : staging;
    return (!moves || authorize_store(call, former)) &&
           (strcmp(staging, former) == 0 || authorize_store(call, staging));
}

/* ---- records ---- */

static bool is_redirected(const struct call *call, const struct target *before)
{
    const struct spec *a = call->stored, *b = &call->spec;
    const char *const pairs[][2] = {{a->target, b->target},
                                    {a->bucket, b->bucket},
                                    {a->prefix, b->prefix},
                                    {a->error_prefix, b->error_prefix},
                                    {a->tables, b->tables},
                                    {a->table, b->table},
                                    {a->backup, b->backup},
                                    {a->backup_bucket, b->backup_bucket},
                                    {a->backup_prefix, b->backup_prefix},
                                    {a->function, b->function},
                                    {a->function_name, b->function_name},
                                    {before->url, call->config.own.url},
                                    {before->access_key, call->config.own.access_key}};
    bool differs = (b->backup_all && !a->backup_all) || a->own_target != b->own_target;
    for (size_t i = 0; i < sizeof(pairs) / sizeof(*pairs); i++) {
        differs = differs || strcmp(pairs[i][0], pairs[i][1]) != 0;
    }
    return differs;
}

static bool authorize_records(struct call *call)
{
    return !call->is_update || !call_is_direct(call) ||
           gateway_authorize_also(call->r, ACCESS_weir_RedirectDelivery, ACCESS_SOURCE,
                                  gateway_stream(call->r, call->spec.source),
                                  "The new destination would get stored records");
}

bool firehose_authorize_destination(struct call *call)
{
    const struct target *before = read_target(call, call->stored_own);
    if (before == NULL || (call->spec.own_target && !authorize_secrets(call, before))) {
        return false;
    }
    return (call->stored != NULL && !is_redirected(call, before)) ||
           (gateway_authorize_prefixes(call->r, &call->spec) && authorize_records(call));
}

/* ---- a stream that was left ---- */

/* Its records are delivered from the oldest, as after a rewind. */
static void take_over(struct call *call, bool is_empty)
{
    if (is_empty ||
        gateway_authorize_also(
            call->r, ACCESS_weir_RunDelivery, ACCESS_SOURCE,
            gateway_stream(call->r, call->spec.source),
            "An earlier Firehose stream of this name has left that stream: have it deleted, or choose another name")) {
        call->next(call);
    }
}

static void on_end_of_stream(struct leader_call *leader, const struct leader_reply *reply)
{
    uint64_t end = 0;
    enum status status = leader_reply_offset(reply, &end);
    if (leader->r->http == NULL) {
        return; /* the client has gone */
    }
    if (status == STATUS_OK) {
        take_over(leader->owner, end <= 1); /* the first batch is an EPOCH_START */
    } else {
        call_refuse(leader->owner, "ServiceUnavailableException", "Its stream is not ready: %s",
                    status_text(status));
    }
}

/* A creation that was cut off leaves an empty stream, and its retry needs no more than it did. */
void firehose_authorize_takeover(struct call *call, const struct route_stream *stream,
                                 void (*on_allowed)(struct call *call))
{
    call->next = on_allowed;
    if (stream->shard_count != 1) {
        take_over(call, false);
        return;
    }
    struct {
        struct leader_call leader;
        Weir__Resolve message;
    } *ask = gateway_take(call->r, sizeof(*ask));
    if (ask != NULL) {
        weir__resolve__init(&ask->message);
        ask->leader = (struct leader_call){.r = call->r,
                                           .shard = stream->shards[0].shard,
                                           .done = on_end_of_stream,
                                           .owner = call};
        leader_call_resolve(&ask->leader, &ask->message, WEIR__POSITION_TYPE__POSITION_LATEST, 0);
    }
}
