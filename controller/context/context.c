#include "controller/context/context.h"
#include "controller/context/engine.h"

#include <stdio.h>

uint64_t controller_now(const struct controller *c)
{
    return net_now_ms(c->options.loop);
}

void controller_wake(struct controller *c)
{
    if (!c->engine->closing) {
        net_turn_schedule(c->options.loop, &c->engine->turn);
    }
}

bool controller_yield(struct controller *c)
{
    return c->active && raft_node_transfer(c->engine->raft, 0) == STATUS_OK;
}

/* ---- brokers ---- */

struct client *brokers_client(const struct controller *c, uint32_t broker)
{
    const struct liveness_broker *known = liveness_get(&c->liveness, broker);
    return known == NULL || !known->here ? NULL : known->session;
}

uint64_t broker_wall_ms(const struct client *client)
{
    uint64_t wall_ms = client->beat->time_ms;
    return wall_ms == 0 ? 0 : wall_ms + (controller_now(client->controller) - client->beat_ms);
}

bool broker_counts(const struct client *client, uint64_t boot)
{
    return client->controller->active && client->broker != 0 && client->boot == boot;
}

/* ---- replies ---- */

void reply_message(struct session_call *call, const ProtobufCMessage *message)
{
    session_reply(call, (struct session_payload){.body = message});
}

void reply_empty(struct session_call *call)
{
    Weir__Empty empty = WEIR__EMPTY__INIT;
    reply_message(call, &empty.base);
}

void reply_result(struct session_call *call, struct bytes body,
                  const ProtobufCMessageDescriptor *type)
{
    ProtobufCMessage *result = protobuf_c_message_unpack(type, NULL, body.size, body.data);
    if (result == NULL) {
        session_reply_error(call, STATUS_INTERNAL, NULL,
                            "the result of the first request with this id is no %s",
                            type->short_name);
        return;
    }
    reply_message(call, result);
    protobuf_c_message_free_unpacked(result, NULL);
}

void reply_malformed(struct session_call *call)
{
    session_reply_error(call, STATUS_INVALID, NULL, "the body of %s does not parse",
                        rpc_method_name(call->method));
}

void reply_no_memory(struct session_call *call)
{
    session_reply_error(call, STATUS_NO_MEMORY, NULL, "the controller is out of memory");
}

const struct db_shard *shard_for_call(const struct controller *c, struct session_call *call,
                                      const char *stream_name, uint32_t shard)
{
    const struct db_stream *stream = watch_stream_find(c->watch, stream_name);
    const struct db_shard *row =
        stream == NULL ? NULL : watch_shard(c->watch, db_shard_id(stream->id, shard));
    if (row == NULL || row->phase == DB_SHARD_DELETED) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no shard %u of stream %s",
                            shard, stream_name);
        return NULL;
    }
    return row;
}

/* "controller-2", or "" when unknown. */
static void leader_name(const struct controller *c, char out[NODE_NAME_BYTES])
{
    out[0] = '\0';
    if (c->engine->leader != 0 && (c->active || c->engine->leader != c->options.id)) {
        (void)snprintf(out, NODE_NAME_BYTES, "controller-%u", c->engine->leader);
    }
}

void reply_not_active(const struct controller *c, struct session_call *call)
{
    char hint[NODE_NAME_BYTES];
    leader_name(c, hint);
    session_reply_error(call, STATUS_NOT_ACTIVE, hint,
                        "controller-%u is not the active controller%s%s", c->options.id,
                        hint[0] == '\0' ? "; no controller is active" : ", ask ", hint);
}

bool has_cluster_key(const struct controller *c, struct session_call *call)
{
    if (c->options.secrets == NULL) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                            "this cluster has no cluster key: set cluster-key-file on every "
                            "controller");
    }
    return c->options.secrets != NULL;
}
