/* Signing in at a broker: its keys, who the caller is, and the metadata that the caller may see. None
 * of it needs a controller. */
#include <stdio.h>

#include "base/cleanup.h"
#include "broker/gateway/keys/keys.h"
#include "broker/server/health.h"
#include "broker/server/judge.h"
#include "lib/access/native.h"
#include "lib/iam/rights/revocation.h"
#include "proto/route/image.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/site_rules.h"

bool judge_key_scope(const struct judge *j, struct session_key_scope *out)
{
    if (j->route == NULL || route_settings(j->route)->region[0] == '\0') {
        return false;
    }
    (void)snprintf(out->region, sizeof(out->region), "%s", route_settings(j->route)->region);
    sigv4_date(health_cluster_ms(j->health), out->date);
    out->version = keys_version(j->keys);
    return true;
}

enum status judge_find_key(const struct judge *j, const struct session_user *user, const char *date,
                           struct session_key *out)
{
    if (site_lacks_keys(route_settings(j->route))) {
        return STATUS_UNAVAILABLE;
    }
    const struct session_scope scope = {.service = SIGNING_KINESIS,
                                        .access_key = user->access_key,
                                        .date = date,
                                        .region = route_settings(j->route)->region,
                                        .token = session_user_token(user),
                                        .now_ms = health_cluster_ms(j->health)};
    enum sigv4_key found = user->token_size > 0
                               ? keys_session_key(j->keys, &scope, out->key, out->principal)
                               : keys_signing_key(j->keys, scope.service, scope.access_key, date,
                                                  out->key, out->principal);
    return found == SIGV4_KEY_FOUND         ? STATUS_OK
           : found == SIGV4_KEY_UNAVAILABLE ? STATUS_UNAVAILABLE
                                            : STATUS_DENIED;
}

void judge_note_refused(const struct judge *j, struct session *session,
                        const struct session_user *user, const char *refusal)
{
    const Weir__ClusterSettings *settings = route_settings(j->route);
    const struct rights_request request = {.account = settings->account_id,
                                           .region = settings->region,
                                           .source = user->source,
                                           .door = session_door(session, j->doors),
                                           .console = user->console,
                                           .now_ms = health_cluster_ms(j->health)};
    rights_note_unverified(j->rights, request, "weir", bytes_of_string(user->access_key),
                           ACT_AS_REFUSED_CODE, bytes_of_string(refusal));
}

bool judge_is_revoked(const struct judge *j, struct session *session,
                      const struct certificate *certificate)
{
    char source[NET_SOURCE_BYTES];
    if (revocation_of_certificate(j->rights, certificate) == 0) {
        return false;
    }
    session_source(session, source);
    const struct rights_request request = {.account = route_settings(j->route)->account_id,
                                           .region = route_settings(j->route)->region,
                                           .source = source,
                                           .now_ms = health_cluster_ms(j->health)};
    revocation_note(j->rights, request, certificate);
    return true;
}

struct viewer {
    const struct judge *judge;
    struct session_call *call;
    struct access_caller by;
};

static struct access_resource find_resource(const void *context, enum arn_kind kind,
                                            const char *name, struct arena *arena)
{
    (void)arena;
    return judge_find(context, kind, name);
}

NODISCARD static enum status reply_identity(const struct viewer *v, struct arena *arena,
                                            struct error *error)
{
    struct session_call *call = v->call;
    const Weir__GetIdentity *in =
        weir__get_identity__unpack(IN_ARENA(arena), call->body.size, call->body.data);
    if (in == NULL) {
        return error_set(error, STATUS_INVALID, "the request is malformed");
    }
    Weir__Identity reply;
    struct access_caller caller = v->by;
    if ((call->caller.role & (RPC_ROLE_USER | RPC_ROLE_ADMIN)) == 0) {
        caller.rights = NULL;
    }
    enum status status = access_identify(&caller, (struct access_lookup){find_resource, v->judge},
                                         in, arena, &reply, error);
    if (status == STATUS_OK) {
        reply.name = (char *)(uintptr_t)session_caller_name(call);
        session_reply(call, (struct session_payload){.body = &reply.base});
    }
    return status;
}

static struct route_view view_of(void *context, const struct route_stream *stream)
{
    const struct viewer *v = context;
    bool is_shown = judge_shows(v->call, &v->by, stream);
    if (!is_shown || v->call->caller.role != RPC_ROLE_USER) {
        return (struct route_view){.stream = is_shown, .tags = is_shown, .consumers = is_shown};
    }
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return (struct route_view){.stream = true,
                               .tags = stream->attributes->n_tags > 0 &&
                                       access_shows_tags(&v->by, &resource),
                               .consumers = access_shows_consumers(&v->by, &resource)};
}

/* As an attachment, which may be larger than a body. */
NODISCARD static enum status reply_metadata(struct viewer *v, struct arena *arena,
                                            struct error *error)
{
    Weir__MetadataUpdate image;
    uint8_t *packed = route_image(v->judge->route, view_of, v, arena, &image) == STATUS_OK
                          ? arena_take_bytes(arena, weir__metadata_update__get_packed_size(&image))
                          : NULL;
    if (packed == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    const struct bytes piece = bytes_of(packed, weir__metadata_update__pack(&image, packed));
    session_reply(v->call, (struct session_payload){.pieces = &piece, .piece_count = 1});
    return STATUS_OK;
}

bool judge_called(const struct judge *j, struct session_call *call)
{
    if (call->method != RPC_GET_IDENTITY && call->method != RPC_BROKER_METADATA) {
        return false;
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    char source[NET_SOURCE_BYTES];
    struct viewer viewer = {j, call, judge_caller(j, call, source)};
    struct error error;
    enum status status =
        route_version(j->route) == 0
            ? error_set(&error, STATUS_UNAVAILABLE, "this broker has no metadata yet")
        : call->method == RPC_GET_IDENTITY ? reply_identity(&viewer, &arena, &error)
                                           : reply_metadata(&viewer, &arena, &error);
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s", error.text);
    }
    return true;
}
