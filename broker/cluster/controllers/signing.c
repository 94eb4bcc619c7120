#include "broker/cluster/controllers/signing.h"

#include "base/list.h"
#include "base/minmax.h"
#include "base/trace.h"

static void take(struct signing *s, struct bytes body)
{
    Weir__SigningKeys *reply = weir__signing_keys__unpack(NULL, body.size, body.data);
    enum status status =
        reply == NULL
            ? STATUS_INVALID
            : cluster_view_write(&s->writer, (struct view_update){VIEW_KEYS, .keys = reply});
    if (status == STATUS_OK) {
        trace(TRACE_DEBUG, "signing", "%zu access keys, version %llu", reply->n_keys,
              (unsigned long long)reply->version);
        s->told = false;
        s->taken(s);
    } else {
        trace(TRACE_WARNING, "signing", "the controllers' answer with keys: %s",
              status_text(status));
        s->retry_ms = s->not_before_ms = net_now_ms(s->loop) + SIGNING_RETRY_MS;
    }
    weir__signing_keys__free_unpacked(reply, NULL);
}

static void done(struct session_request *request, const struct session_reply *reply)
{
    struct signing *s = CONTAINER_OF(request, struct signing, request);
    uint64_t now = net_now_ms(s->loop);
    s->asking = false;
    s->not_before_ms = now + SIGNING_AGAIN_MS;
    s->retry_ms = now;
    if (reply->status == STATUS_OK) {
        take(s, reply->body);
        return;
    }
    bool without = reply->status == STATUS_UNSUPPORTED;
    if (without) {
        status_ignore(cluster_view_write(&s->writer, (struct view_update){.kind = VIEW_KEYS}),
                      "only a key can fail");
    }
    s->retry_ms = s->not_before_ms = now + (without ? SIGNING_WITHOUT_MS : SIGNING_RETRY_MS);
    if (!s->told) {
        trace(without ? TRACE_INFO : TRACE_WARNING, "signing", "no keys to check signatures: %s",
              reply->error.text);
        s->told = true;
    }
}

static bool may_ask(const struct signing *s, const struct session *session)
{
    return s->keys != NULL && !s->asking && session != NULL && route_version(s->route) != 0 &&
           route_settings(s->route)->region[0] != '\0';
}

/* Cluster time: requests are signed with the keys of its days. */
static uint64_t wall_ms(const struct signing *s)
{
    return cluster_clock_ms(s->clock, net_now_ms(s->loop), net_wall_ms());
}

static void ask(struct signing *s, struct session *session)
{
    char *names[SIGNING_SERVICES];
    char dates[KEYS_DAYS][SIGV4_DATE_BYTES], *date[KEYS_DAYS];
    keys_dates(wall_ms(s), dates);
    for (size_t d = 0; d < KEYS_DAYS; d++) {
        date[d] = dates[d];
    }
    Weir__GetSigningKeys message = WEIR__GET_SIGNING_KEYS__INIT;
    message.dates = date;
    message.n_dates = KEYS_DAYS;
    message.region = route_settings(s->route)->region;
    for (size_t i = 0; i < SIGNING_SERVICES; i++) {
        names[i] = (char *)(uintptr_t)signing_services[i];
    }
    message.service = names[SIGNING_KINESIS];
    message.more_services = names + 1;
    message.n_more_services = SIGNING_FIRST_SERVICES - 1;
    message.later_services = names + SIGNING_FIRST_SERVICES;
    message.n_later_services = SIGNING_SERVICES - SIGNING_FIRST_SERVICES;
    if (session_call(session, RPC_SIGNING_KEYS, (struct session_payload){.body = &message.base},
                     SIGNING_TIMEOUT_MS, &s->request, done) == STATUS_OK) {
        s->asking = true;
    }
}

static void on_verifiers(struct session_request *request, const struct session_reply *reply)
{
    struct signing *s = CONTAINER_OF(request, struct signing, verifiers_request);
    Weir__Verifiers *in = reply->status == STATUS_OK
                              ? weir__verifiers__unpack(NULL, reply->body.size, reply->body.data)
                              : NULL;
    s->asks_verifiers = false;
    s->verifiers_ms = net_now_ms(s->loop) + (in != NULL ? SIGNING_DERIVING_MS : SIGNING_RETRY_MS);
    if (in != NULL && in->n_verifiers > 0) {
        status_ignore(
            cluster_view_write(&s->writer, (struct view_update){VIEW_VERIFIERS, .verifiers = in}),
            "verifiers cannot fail");
    }
    weir__verifiers__free_unpacked(in, NULL);
}

static void ask_verifiers(struct signing *s, struct session *session)
{
    enum { IDS_MAX = 1024 };
    const char *ids[IDS_MAX];
    Weir__GetVerifiers message = WEIR__GET_VERIFIERS__INIT;
    message.ids = (char **)(uintptr_t)ids;
    message.n_ids = min_u64(keys_without_verifier(s->keys, ids, IDS_MAX), IDS_MAX);
    s->asks_verifiers =
        message.n_ids > 0 &&
        session_call(session, RPC_VERIFIERS, (struct session_payload){.body = &message.base},
                     SIGNING_TIMEOUT_MS, &s->verifiers_request, on_verifiers) == STATUS_OK;
}

void signing_look(struct signing *s, struct session *session)
{
    uint64_t now_ms = net_now_ms(s->loop);
    if (!may_ask(s, session)) {
        return;
    }
    if (s->needs_verifiers && !s->asks_verifiers && now_ms >= s->verifiers_ms) {
        ask_verifiers(s, session);
    }
    bool are_newer = route_settings(s->route)->keys_version > keys_version(s->keys);
    if (now_ms < (are_newer ? s->retry_ms : s->not_before_ms)) {
        return;
    }
    bool incomplete = keys_lack_services(s->keys) && now_ms >= s->services_ms;
    if (incomplete || keys_are_due(s->keys, route_settings(s->route)->keys_version, wall_ms(s))) {
        s->services_ms = now_ms + SIGNING_SERVICES_MS;
        ask(s, session);
    }
}

bool signing_ask(struct signing *s, struct session *session)
{
    uint64_t now_ms = net_now_ms(s->loop);
    if (may_ask(s, session) && now_ms >= s->stranger_ms) {
        s->stranger_ms = now_ms + SIGNING_STRANGER_MS;
        ask(s, session);
    }
    return s->asking;
}
