/* What sessions say, and who handles it: one place unpacks the messages of calls.def, refuses them
 * and frees them. */
#include <stdio.h>
#include <stdlib.h>

#include "controller/rpc/internal.h"
#include "proto/net/act_as.h"

enum who { ANY, ACTIVE };

struct call_entry {
    enum rpc_method method;
    enum who who;
    const ProtobufCMessageDescriptor *type;
    void (*handle)(struct controller *c, struct session_call *call, ProtobufCMessage *in);
};

struct message_entry {
    enum rpc_method method;
    const ProtobufCMessageDescriptor *type;
    void (*handle)(struct controller *c, struct client *client, ProtobufCMessage *in);
};

/* The types meet here: unpack() has made a message of the entry's own. */
#define PASS(method, who, handler, Type, type)                                 \
    static void pass_##method(struct controller *c, struct session_call *call, \
                              ProtobufCMessage *in)                            \
    {                                                                          \
        handle_##handler(c, call, (Weir__##Type *)in);                         \
    }
CONTROLLER_CALLS(PASS)
#undef PASS

#define PASS(method, handler, Type, type)                                                        \
    static void pass_##method(struct controller *c, struct client *client, ProtobufCMessage *in) \
    {                                                                                            \
        handle_##handler(c, client, (Weir__##Type *)in);                                         \
    }
CONTROLLER_MESSAGES(PASS)
#undef PASS

static const struct call_entry calls[] = {
#define ENTRY(method, who, handler, Type, type) \
    {RPC_##method, who, &weir__##type##__descriptor, pass_##method},
    CONTROLLER_CALLS(ENTRY)
#undef ENTRY
};

static const struct message_entry messages[] = {
#define ENTRY(method, handler, Type, type) \
    {RPC_##method, &weir__##type##__descriptor, pass_##method},
    CONTROLLER_MESSAGES(ENTRY)
#undef ENTRY
};

/* Who asks; of a broker, for whom. The log has it beside the message, not in it. */
static void take_by(struct controller *c, const struct session_call *call, ProtobufCMessage *in)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(in->descriptor, "by");
    char **by = field == NULL ? NULL : (char **)(void *)((char *)in + field->offset);
    bool for_another = by != NULL && **by != '\0' && call->caller.role == RPC_ROLE_BROKER;
    (void)snprintf(c->engine->by, sizeof(c->engine->by), "%s",
                   for_another ? *by : session_caller_name(call));
    if (by != NULL && **by != '\0') {
        free(*by);
        *by = (char *)(uintptr_t)protobuf_c_empty_string;
    }
}

/* Before the call is judged, so that all who look at it see the same action. */
static void take_later_action(Weir__AppControl *in)
{
    if (in->action == WEIR__APP_CONTROL__ACTION__NONE) {
        in->action = in->later_action;
    }
    in->later_action = WEIR__APP_CONTROL__ACTION__NONE;
}

static bool is_about_queues_or_topics(enum rpc_method method)
{
    return (method >= RPC_QUEUE_CONTROL && method <= RPC_TOPIC_REPORT) || method == RPC_GIVE_UP;
}

/* The backup may have users and keys that were deleted since. Brokers that cannot fetch them refuse users. */
static bool relies_on_permissions(const struct session_call *call)
{
    enum rpc_method method = call->method;
    return call->caller.role == RPC_ROLE_USER || method == RPC_GET_RIGHTS ||
           method == RPC_SIGNING_KEYS || method == RPC_VERIFIERS || method == RPC_DATA_KEYS ||
           method == RPC_SERVICE_REQUEST || method == RPC_WEB_IDENTITY ||
           method == RPC_RIGHTS_CONTROL || method == RPC_KEY_CONTROL;
}

/* True: the call is answered. */
static bool refuses_until_escrow(struct controller *c, struct session_call *call)
{
    bool refuses = (is_about_queues_or_topics(call->method) || relies_on_permissions(call)) &&
                   controller_awaits_escrow(c);
    if (refuses) {
        session_reply_error(
            call, STATUS_UNAVAILABLE, NULL,
            "the restored controllers wait for the brokers' copy of permissions, "
            "queues and topics: start the missing brokers, or replace and remove them");
    }
    return refuses;
}

/* A guest has no metadata, so it is told an address. */
static void redirect_guest(struct controller *c, struct session_call *call)
{
    const struct watch_controller *active = watch_controller(c->watch, c->engine->leader);
    char address[HOST_BYTES + 16] = "";
    if (active != NULL) {
        bool is_v6 = strchr(active->host, ':') != NULL;
        (void)snprintf(address, sizeof(address), "%s%s%s:%u", is_v6 ? "[" : "", active->host,
                       is_v6 ? "]" : "", active->port);
    }
    session_reply_error(call, STATUS_NOT_ACTIVE, address, "%s is not the active controller",
                        c->engine->name);
}

static void answer(struct controller *c, const struct call_entry *entry, struct session_call *call)
{
    if (entry->who == ACTIVE && !c->active) {
        (call->session != NULL && session_is_guest(call->session) ? redirect_guest
                                                                  : reach_redirect)(c, call);
        return;
    }
    if (refuses_until_escrow(c, call)) {
        return;
    }
    ProtobufCMessage *in =
        protobuf_c_message_unpack(entry->type, NULL, call->body.size, call->body.data);
    if (in == NULL) {
        reply_malformed(call);
        return;
    }
    if (call->method == RPC_APP_CONTROL) {
        take_later_action((Weir__AppControl *)in);
    }
    if (judge_call(c, call, in)) {
        take_by(c, call, in);
        entry->handle(c, call, in);
        c->engine->by[0] = '\0';
    }
    protobuf_c_message_free_unpacked(in, NULL);
}

void dispatch_call(struct session *session, struct session_call *call)
{
    struct client *client = session_data(session);
    struct controller *c = client->controller;
    client->heard_ms = controller_now(c);
    if (c->engine->closing) {
        session_reply_error(call, STATUS_CLOSING, NULL, "the controller is closing");
        return;
    }
    if (!session_is_guest(session)) {
        reach_note_call(c, session);
    }
    bool is_of_process = call->method >= RPC_LOG_LEVEL && call->method <= RPC_AUDIT_LOG;
    if ((is_of_process && (refuses_until_escrow(c, call) || !judge_call(c, call, NULL))) ||
        process_called(&c->node->process, call)) {
        return;
    }
    for (size_t i = 0; client->session != NULL && i < sizeof(calls) / sizeof(calls[0]); i++) {
        if (calls[i].method == call->method) {
            answer(c, &calls[i], call);
            return;
        }
    }
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "controllers do not serve %s",
                        rpc_method_name(call->method));
}

void dispatch_deferred(struct controller *c)
{
    struct engine *engine = c->engine;
    while (!engine->is_changing_rights && !list_empty(&engine->deferred)) {
        struct deferred_call *deferred =
            CONTAINER_OF(list_pop(&engine->deferred), struct deferred_call, node);
        struct session_call *call = deferred->call;
        engine->deferred_count--;
        if (call->gone || call->session == NULL || controller_now(c) > deferred->until_ms) {
            session_reply_error(call, STATUS_BUSY, NULL, RIGHTS_BUSY_TEXT);
        } else {
            call->body = bytes_of(deferred->body, deferred->size);
            dispatch_call(call->session, call);
        }
        free(deferred);
    }
}

static enum status take(struct client *client, enum rpc_method method, struct bytes body)
{
    for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++) {
        if (messages[i].method == method) {
            ProtobufCMessage *in =
                protobuf_c_message_unpack(messages[i].type, NULL, body.size, body.data);
            if (in == NULL) {
                return STATUS_INVALID;
            }
            messages[i].handle(client->controller, client, in);
            protobuf_c_message_free_unpacked(in, NULL);
            return STATUS_OK;
        }
    }
    return STATUS_UNSUPPORTED;
}

void dispatch_message(struct session *session, enum rpc_method method, struct bytes body,
                      struct bytes attachment)
{
    struct client *client = session_data(session);
    struct controller *c = client->controller;
    if (client->session == NULL || c->engine->closing) {
        return;
    }
    if (session_peer(session)->role == RPC_ROLE_CONTROLLER && method != RPC_REMOVED) {
        client->heard_ms = controller_now(c);
        if (!trust_allows(c, session)) {
            return;
        }
        members_heard(c, session); /* it may not have been trusted when it connected */
    }
    enum status status =
        method == RPC_RAFT
            ? raft_node_receive(c->engine->raft, session_peer(session)->id, body, attachment)
            : take(client, method, body);
    if (method == RPC_RAFT && status == STATUS_NOT_FOUND) {
        members_refuse(c, session);
    } else if (status != STATUS_OK) {
        char text[ERROR_TEXT_BYTES];
        (void)snprintf(text, sizeof(text), "a message %s that controllers do not understand",
                       rpc_method_name(method));
        session_close(session, status, text);
    }
}
