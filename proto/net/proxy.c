#include "proto/net/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/net/session.h"
#include "proto/schema/common.pb-c.h"

static bool is_client_role(uint32_t role)
{
    return role == RPC_ROLE_ADMIN || role == RPC_ROLE_USER || role == RPC_ROLE_WORKER ||
           role == RPC_ROLE_CONSOLE;
}

/* ---- the dialler's side ---- */

bool session_can_be_proxied(const struct session *client)
{
    return is_client_role(client->peer.role) && !client->proxy.is_accepted;
}

struct session *session_dial_proxy(const struct session_options *options, const char *host,
                                   uint16_t port, uint32_t id, const struct session *client,
                                   const struct doors *doors)
{
    struct session *session = session_dial(options, host, port, RPC_ROLE_CONTROLLER, id);
    const struct door *door = session_door(client, doors);
    if (session != NULL) {
        session->proxy.client = client;
        session->proxy.door = door != NULL ? *door : (struct door){0};
    }
    return session;
}

void proxy_send_client(struct session *session)
{
    const struct session *client = session->proxy.client;
    struct rpc_identity peer = client->peer;
    struct session_user *user = client->acting.user;
    char source[NET_SOURCE_BYTES];
    session_source(client, source);
    Weir__ProxiedClient body = WEIR__PROXIED_CLIENT__INIT;
    body.role = peer.role;
    body.name = peer.name;
    body.process = peer.process;
    body.source = source;
    body.door = session->proxy.door.id;
    body.network = session->proxy.door.network;
    if (user != NULL) {
        body.access_key = user->access_key;
        body.principal = user->principal;
        body.console = user->console;
        body.token = (ProtobufCBinaryData){.data = user->token, .len = user->token_size};
    }
    if (session_put_call(session, RPC_ACT_AS, (struct session_payload){.body = &body.base}, 0,
                         &session->hello, act_as_on_reply) != STATUS_OK) {
        session_close(session, STATUS_NO_MEMORY, "out of memory for the ACT_AS");
    }
}

/* ---- the listener's side ---- */

enum status proxy_expect(struct session *session, struct error *error)
{
    const struct session_handlers *handlers = session->options.handlers;
    if (session->peer.role != RPC_ROLE_CONTROLLER || handlers->trusts_proxy == NULL ||
        !handlers->trusts_proxy(session)) {
        return error_set(error, STATUS_DENIED, "it may not forward calls here");
    }
    session->proxy.is_accepted = session->acting.is_expected = true;
    return STATUS_OK;
}

/* The proxy may not know yet that the key was disabled. */
static bool has_valid_key(struct session *session)
{
    const struct session_keys *keys = session->options.handlers->keys;
    struct acting *acting = &session->acting;
    struct session_key found = {0};
    bool is_valid = keys != NULL && keys->scope(session, &acting->scope) &&
                    keys->find(session, acting->user, acting->scope.date, &found) == STATUS_OK &&
                    strcmp(found.principal, acting->user->principal) == 0;
    OPENSSL_cleanse(found.key, sizeof(found.key));
    return is_valid;
}

static enum status take_proxied_user(struct session *session, const Weir__ProxiedClient *in,
                                     struct error *error)
{
    struct session_user *user = calloc(1, sizeof(*user) + in->token.len);
    if (user == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    session->acting.user = user;
    (void)snprintf(user->access_key, sizeof(user->access_key), "%s", in->access_key);
    (void)snprintf(user->principal, sizeof(user->principal), "%s", in->principal);
    (void)snprintf(user->console, sizeof(user->console), "%s", in->console);
    (void)snprintf(user->source, sizeof(user->source), "%s", in->source);
    user->token_size = (uint32_t)in->token.len;
    if (in->token.len > 0) {
        memcpy(user->token, in->token.data, in->token.len);
    }
    return has_valid_key(session) ? STATUS_OK
                                  : error_set(error, STATUS_DENIED, "%s", session_revoked_text);
}

static void take_identity(struct session *session, const Weir__ProxiedClient *in)
{
    struct door *door = &session->proxy.door;
    session->peer.role = (enum rpc_role)in->role;
    session->peer.id = 0;
    session->peer.boot = 0;
    session->peer.process = in->process;
    session->commands = OLDEST_COMMAND;
    (void)snprintf(session->peer.name, sizeof(session->peer.name), "%s", in->name);
    (void)snprintf(session->conn.source, sizeof(session->conn.source), "%s", in->source);
    (void)snprintf(door->id, sizeof(door->id), "%s", in->door);
    (void)snprintf(door->network, sizeof(door->network), "%s", in->network);
    weir__standing__free_unpacked(session->standing, NULL);
    session->standing = NULL;
}

enum status proxy_admit(struct session *session, struct bytes body, struct error *error)
{
    Weir__ProxiedClient *in = weir__proxied_client__unpack(NULL, body.size, body.data);
    enum status status;
    if (in == NULL || !is_client_role(in->role) || in->token.len > ACT_AS_TOKEN_MAX) {
        status = error_set(error, STATUS_CORRUPT, "its ACT_AS is malformed");
    } else {
        take_identity(session, in);
        status = in->access_key[0] == '\0' ? STATUS_OK : take_proxied_user(session, in, error);
    }
    weir__proxied_client__free_unpacked(in, NULL);
    return status == STATUS_OK ? listener_admit(session->listener, session, error) : status;
}
