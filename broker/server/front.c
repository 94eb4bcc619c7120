/* The AWS gateway within the broker: what it needs of the rest, and where it listens. */
#include "base/trace.h"
#include "broker/server/server_internal.h"
#include "proto/net/stream.h"

bool server_knows_metadata(struct server *s)
{
    uint64_t floor = s->controllers == NULL ? 0 : controllers_floor_version(s->controllers);
    s->image_known = s->image_known || (floor != 0 && route_version(s->route) >= floor);
    return s->image_known && doubts_none(&s->doubts);
}

static bool knows_metadata(void *context)
{
    return server_knows_metadata(context);
}

static struct session *controller_session(void *context)
{
    const struct server *s = context;
    return s->controllers == NULL ? NULL : controllers_session(s->controllers);
}

static uint64_t wall_ms(void *context)
{
    return health_cluster_ms(&((const struct server *)context)->health);
}

static enum sigv4_key signing_key(enum signing_service service, const char *access_key,
                                  const char *date, struct bytes token,
                                  uint8_t key[SIGV4_KEY_BYTES],
                                  char principal[SIGV4_PRINCIPAL_BYTES], void *context)
{
    const struct server *s = context;
    if (token.size == 0) {
        return keys_signing_key(s->keys, service, access_key, date, key, principal);
    }
    const struct session_scope scope = {.service = service,
                                        .access_key = access_key,
                                        .date = date,
                                        .region = route_settings(s->route)->region,
                                        .token = token,
                                        .now_ms = wall_ms(context)};
    return keys_session_key(s->keys, &scope, key, principal);
}

static bool ask_keys(void *context)
{
    const struct server *s = context;
    return s->controllers != NULL && controllers_ask_keys(s->controllers);
}

static const struct token_keys *token_keys(void *context)
{
    const struct server *s = context;
    return keys_tokens(s->keys);
}

size_t server_tell_calls(void *context, Weir__CallCount ***out)
{
    struct server *s = context;
    return s->gateway == NULL ? 0 : gateway_call_counts(s->gateway, out);
}

void server_hear_calls(void *context, uint32_t broker, uint64_t boot, Weir__CallCount *const *list,
                       size_t count)
{
    struct server *s = context;
    if (s->gateway != NULL) {
        gateway_on_call_counts(s->gateway, broker, boot, list, count);
    }
}

NODISCARD static enum status listen_tls(struct server *s, const char *host, struct error *error)
{
    const struct server_config *c = s->config;
    const char *cert = c->kinesis_cert_file[0] == '\0' ? c->cert_file : c->kinesis_cert_file;
    const char *key = c->kinesis_cert_file[0] == '\0' ? c->key_file : c->kinesis_key_file;
    enum status status = net_tls_open_public(cert, key, &s->public_tls, error);
    if (status == STATUS_OK && c->kinesis_listen_port != 0) {
        status =
            gateway_listen(s->gateway, host, c->kinesis_listen_port, s->public_tls, NULL, error);
    }
    return status == STATUS_OK ? entrances_listen(&s->entrances, s->gateway, s->public_tls, error)
                               : status;
}

#define SERVICE(ID, folder, scope) extern const struct gateway_service folder##_service;
#include "lib/aws/services.def"
#undef SERVICE

NODISCARD static enum status open_gateway(struct server *s, struct error *error)
{
    const struct server_config *c = s->config;
    const struct gateway_options options = {
        .services =
            {
#define SERVICE(ID, folder, scope) [SIGNING_##ID] = &folder##_service,
#include "lib/aws/services.def"
#undef SERVICE
            },
        .neighbours = c->neighbours,
        .loop = s->loop,
        .broker = c->id,
        .api = s->api,
        .route = s->route,
        .rights = s->rights,
        .catalog = s->catalog,
        .sqs_url_base = s->config->sqs_url_base,
        .front = s->front,
        .kept = shards_kept(s->shards),
        .signatures = {.wall_ms = wall_ms,
                       .signing_key = signing_key,
                       .knows_metadata = knows_metadata,
                       .ask_keys = ask_keys,
                       .skew_ms = (uint32_t)c->kinesis_clock_skew_ms,
                       .context = s},
        .broker_session = server_broker_session,
        .controller_session = controller_session,
        .cut_off = server_is_cut_off,
        .token_keys = token_keys,
        .context = s,
        .deduplicate = c->kinesis_deduplicate,
        .operation_limits = c->limit_operations,
        .client_metrics = c->client_metrics,
        .source_connections = c->source_connections,
        .source_handshakes = c->source_handshakes,
        .relays = &s->entrances.relays,
        .doors = &s->entrances.kinesis,
    };
    return gateway_open(&options, &s->gateway, error);
}

enum status server_open_front(struct server *s, struct error *error)
{
    const struct server_config *c = s->config;
    enum status status = entrances_read(&s->entrances, c, error);
    if (status != STATUS_OK) {
        return status;
    }
    bool is_tls = c->kinesis_listen_port != 0 || s->entrances.kinesis.count > 0;
    if (!is_tls && c->kinesis_cleartext_port == 0) {
        return STATUS_OK;
    }
    status = open_gateway(s, error);
    if (status != STATUS_OK) {
        return status;
    }
    const char *host = c->kinesis_listen_host[0] == '\0' ? c->listen_host : c->kinesis_listen_host;
    if (is_tls) {
        status = listen_tls(s, host, error);
    }
    if (status == STATUS_OK && c->kinesis_cleartext_port != 0) {
        trace(TRACE_WARNING, "server", "the Kinesis interface is served in the clear on port %u",
              c->kinesis_cleartext_port);
        status = gateway_listen(s->gateway, host, c->kinesis_cleartext_port, NULL, NULL, error);
    }
    return status;
}
