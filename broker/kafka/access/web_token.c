/* OAUTHBEARER with the token of an OpenID Connect provider. Brokers know no providers, so the token goes
 * to the active controller as STS's AssumeRoleWithWebIdentity, and the connection becomes the session
 * that it returns. */
#include "base/cleanup.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/split.h"
#include "broker/kafka/access/private.h"
#include "lib/oidc/flow.h"
#include "lib/oidc/jwt.h"
#include "proto/schema/service.pb-c.h"

enum {
    EXCHANGES_MAX = 64, /* at a time on a loop: nobody has checked yet who sends them */
    EXCHANGE_MS = 8000,
};

/* In the request's arena. */
struct token_exchange {
    struct web_session session;
    kafka_step *done;
    Weir__ServiceRequest message;
    Weir__ServiceHeader agent, *headers[1];
    char id[UUID_TEXT_BYTES];
};

/* The text of the first element of that name in STS's response; "" if there is none. */
static const char *element_text(struct arena *arena, struct bytes xml, const char *name)
{
    static const struct {
        const char *name;
        char c;
    } entities[] = {{"&amp;", '&'},  {"&lt;", '<'},    {"&gt;", '>'},
                    {"&quot;", '"'}, {"&apos;", '\''}, {"&#39;", '\''}};
    const char *whole = (const char *)arena_copy(arena, xml).data;
    const char *tag = (const char *)arena_format(arena, "<%s>", name).data;
    const char *at = whole == NULL || tag == NULL ? NULL : strstr(whole, tag);
    char *text = at == NULL ? NULL : arena_take(arena, xml.size + 1), *to = text;
    if (text == NULL) {
        return "";
    }
    for (at += strlen(tag); *at != '\0' && *at != '<'; to++) {
        size_t size = 1;
        *to = *at;
        for (size_t i = 0; *at == '&' && i < sizeof(entities) / sizeof(*entities); i++) {
            if (strncmp(at, entities[i].name, strlen(entities[i].name)) == 0) {
                *to = entities[i].c;
                size = strlen(entities[i].name);
            }
        }
        at += size;
    }
    return text;
}

static uint32_t *exchanges_of(const struct kafka_request *r)
{
    return &((struct access_loop *)r->kafka->state[KAFKA_PART_ACCESS])->exchanges;
}

static void on_exchanged(struct kafka_request *r, void *context, enum status status,
                         const char *text, const void *reply)
{
    struct token_exchange *exchange = context;
    struct web_session *session = &exchange->session;
    const Weir__ServiceAnswer *answer = reply;
    (void)text;
    (*exchanges_of(r))--;
    if (status == STATUS_OK && answer != NULL && answer->status < 500) {
        const struct bytes xml = bytes_of(answer->body.data, answer->body.len);
        session->access_key = element_text(&r->arena, xml, "AccessKeyId");
        session->token = bytes_of_string(element_text(&r->arena, xml, "SessionToken"));
        session->refusal = element_text(&r->arena, xml, "Message");
        bool may_pass = strcmp(element_text(&r->arena, xml, "Code"), "IDPCommunicationError") == 0;
        session->status = answer->status == 200 ? STATUS_OK
                          : may_pass            ? STATUS_UNAVAILABLE
                                                : STATUS_DENIED;
    }
    exchange->done(r);
}

static ProtobufCBinaryData binary_of(struct bytes bytes)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)bytes.data, .len = bytes.size};
}

/* The controller decides and audits with the client's address, not the broker's. */
static void address_message(struct kafka_request *r, struct bytes form, struct token_exchange *out)
{
    const struct rights_request from = caller_origin(r);
    uint8_t noise[UUID_BYTES];
    random_fill(noise, sizeof(noise));
    uuid_write_random(noise, out->id);
    weir__service_header__init(&out->agent);
    out->agent.name = binary_of(bytes_of_string("user-agent"));
    out->agent.value = binary_of(from.user_agent);
    out->headers[0] = &out->agent;
    weir__service_request__init(&out->message);
    out->message.headers = out->headers;
    out->message.n_headers = 1;
    out->message.body = binary_of(
        arena_format(&r->arena, "Action=AssumeRoleWithWebIdentity&%.*s", PRINT_BYTES(form)));
    out->message.source = (char *)(uintptr_t)from.source;
    out->message.endpoint = (char *)(uintptr_t)(from.door == NULL ? "" : from.door->id);
    out->message.network = (char *)(uintptr_t)(from.door == NULL ? "" : from.door->network);
    out->message.is_secure = from.is_secure;
    out->message.id = out->id;
}

bool web_token_exchange(struct kafka_request *r, const struct sasl_bearer *bearer, kafka_step *done)
{
    AUTO(buf_release) struct buf form = {0};
    struct token_exchange *exchange = arena_take(&r->arena, sizeof(*exchange));
    char name[SSO_NAME_BYTES];
    struct error unused;
    struct jwt jwt = {0};
    if (exchange == NULL || *exchanges_of(r) == EXCHANGES_MAX) {
        return false;
    }
    /* Nothing that is read here counts unless the controller accepts the token. */
    if (jwt_parse(bearer->token, &r->arena, &jwt, &unused) != STATUS_OK) {
        jwt.claims = NULL;
    }
    sso_session_name(jwt.claims, name);
    (void)jwt_time(jwt.claims, "exp", &exchange->session.expires_ms);
    exchange->session.may_act =
        bearer->acts_as.size == 0 || bytes_equal(bearer->acts_as, jwt_text(jwt.claims, "sub"));
    const struct sso_request request = {
        .role = bearer->role.size > 0 ? (const char *)arena_copy(&r->arena, bearer->role).data
                                      : SSO_ONLY_ROLE,
        .session_name = name,
        .token = (const char *)arena_copy(&r->arena, bearer->token).data};
    if (r->arena.failed || sso_request_write(&request, &form) != STATUS_OK) {
        return false;
    }
    exchange->session.status = STATUS_UNAVAILABLE;
    exchange->done = done;
    address_message(r, buf_bytes(&form), exchange);
    r->state = &exchange->session;
    (*exchanges_of(r))++;
    kafka_ask_controller(r, RPC_SERVICE_REQUEST, &exchange->message.base,
                         &weir__service_answer__descriptor, kafka_now_ms(r->kafka) + EXCHANGE_MS,
                         on_exchanged, exchange);
    return true;
}
