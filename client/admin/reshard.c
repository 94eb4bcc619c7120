/* Splits, merges, and other numbers of shards. */
#include "client/admin/admin.h"

/* The stream is ACTIVE again when the children have taken over. */
static const struct admin_wait children_take_over = {
    .every_ms = 20,
    .is_settled = admin_is_active,
    .late = "resharding is still in progress: it continues automatically once every shard to be "
            "closed has a leader",
};

/* What the message points to. */
struct parts {
    Weir__Reshard__Split split;
    Weir__Reshard__Merge merge;
    Weir__Reshard__Count count;
    uint8_t hash_key[HASH_KEY_BYTES];
};

static enum weir_status take_split(const struct weir_reshard *change, struct parts *parts,
                                   struct weir_error *error)
{
    struct hash_key at;
    parts->split.shard = change->shard;
    if (change->hash_key == NULL) {
        return WEIR_OK;
    }
    if (hash_key_from_decimal(change->hash_key, &at) != STATUS_OK) {
        return handle_error(error, STATUS_INVALID, "'%.60s' is not a hash key: 0 to 2^128 - 1",
                            change->hash_key);
    }
    hash_key_to_bytes(at, parts->hash_key);
    parts->split.at =
        (ProtobufCBinaryData){.data = parts->hash_key, .len = sizeof(parts->hash_key)};
    return WEIR_OK;
}

static enum weir_status take_change(const struct weir_reshard *change, Weir__Reshard *body,
                                    struct parts *parts, struct weir_error *error)
{
    switch (change->type) {
    case WEIR_SPLIT:
        body->kind_case = WEIR__RESHARD__KIND_SPLIT;
        body->split = &parts->split;
        return take_split(change, parts, error);
    case WEIR_MERGE:
        body->kind_case = WEIR__RESHARD__KIND_MERGE;
        body->merge = &parts->merge;
        parts->merge.shard = change->shard;
        parts->merge.with = change->neighbour;
        return WEIR_OK;
    case WEIR_SHARD_COUNT:
        body->kind_case = WEIR__RESHARD__KIND_COUNT;
        body->count = &parts->count;
        parts->count.shards = change->shards;
        return WEIR_OK;
    default:
        return handle_error(error, STATUS_INVALID, "a split, a merge or a number of shards");
    }
}

static enum weir_status reshard(struct weir_client *client, const char *name,
                                const struct weir_reshard *change, const struct admin_way *way)
{
    struct parts parts = {.split = WEIR__RESHARD__SPLIT__INIT,
                          .merge = WEIR__RESHARD__MERGE__INIT,
                          .count = WEIR__RESHARD__COUNT__INIT};
    Weir__Reshard body = WEIR__RESHARD__INIT;
    body.name = admin_text(name);
    enum weir_status status = take_change(change, &body, &parts, way->error);
    const struct admin_question question = {.method = RPC_RESHARD,
                                            .body = &body.base,
                                            .changes = true,
                                            .stream = name,
                                            .then = change->no_wait ? NULL : admin_wait,
                                            .wait = &children_take_over};
    return status == WEIR_OK ? admin_ask(client, &question, way) : status;
}

enum weir_status weir_stream_reshard_async(struct weir_client *client, const char *name,
                                           const struct weir_reshard *change, weir_done_fn *done,
                                           void *context)
{
    return reshard(client, name, change, ADMIN_CALL(change->timeout_ms, done, context));
}

enum weir_status weir_stream_reshard(struct weir_client *client, const char *name,
                                     const struct weir_reshard *change, struct weir_error *error)
{
    return reshard(client, name, change, ADMIN_WAIT(change->timeout_ms, NULL, error));
}
