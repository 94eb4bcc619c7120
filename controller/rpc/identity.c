/* GET_IDENTITY: who calls, and which of some permissions it has. */
#include "base/cleanup.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"

static struct rights_named find_named(const void *context, const char *name, struct arena *arena)
{
    const struct controller *c = context;
    return (struct rights_named){.stream = rights_stream(c, name),
                                 .queue = db_queue_find(c->db, 0, name, arena),
                                 .topic = db_topic_find(c->db, 0, name, arena)};
}

void handle_get_identity(struct controller *c, struct session_call *call, Weir__GetIdentity *in)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    char source[NET_SOURCE_BYTES];
    struct rights_request by = {0};
    struct error error;
    Weir__Identity reply;
    if (watch_settings(c->watch) == NULL || watch_settings(c->watch)->region[0] == '\0') {
        reply_not_active(c, call);
        return;
    }
    rights_add_caller(c, call, &by, source);
    bool is_judged = (call->caller.role & (RPC_ROLE_USER | RPC_ROLE_ADMIN)) != 0;
    if (rights_identify(is_judged ? rights_now(c) : NULL, &by,
                        (struct rights_lookup){find_named, c}, in, &arena, &reply,
                        &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
        return;
    }
    reply.name = (char *)(uintptr_t)session_caller_name(call);
    reply_message(call, &reply.base);
}
