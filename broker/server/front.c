/* The AWS gateway within the broker: what it needs of the rest, and where it listens. */
#include "base/dev_cluster.h"
#include "base/trace.h"
#include "broker/gateway/native.h"
#include "broker/server/dev_port.h"
#include "broker/server/server_internal.h"
#include "broker/stream/history/history.h"
#include "proto/net/stream.h"

static bool knows_metadata(void *context)
{
    return loop_knows_metadata(context);
}

static struct session *controller_session(void *context)
{
    return uplink_controller(context);
}

static uint64_t wall_ms(void *context)
{
    return health_cluster_ms(&((const struct server_loop *)context)->time);
}

static enum sigv4_key signing_key(enum signing_service service, const char *access_key,
                                  const char *date, struct bytes token,
                                  uint8_t key[SIGV4_KEY_BYTES],
                                  char principal[SIGV4_PRINCIPAL_BYTES], void *context)
{
    const struct server_loop *l = context;
    if (token.size == 0) {
        return keys_signing_key(l->view.keys, service, access_key, date, key, principal);
    }
    const struct session_scope scope = {.service = service,
                                        .access_key = access_key,
                                        .date = date,
                                        .region = route_settings(l->view.route)->region,
                                        .token = token,
                                        .now_ms = wall_ms(context)};
    return keys_session_key(l->view.keys, &scope, key, principal);
}

static bool ask_keys(void *context)
{
    return uplink_ask_keys(context);
}

static void key_used(const struct sigv4_result *caller, const char *service, void *context)
{
    struct server_loop *l = context;
    if (!caller->is_foreign) {
        key_uses_note(&l->key_uses, caller->access_key, caller->token, service, wall_ms(l));
    }
}

static const struct token_keys *token_keys(void *context)
{
    const struct server_loop *l = context;
    return keys_tokens(l->view.keys);
}

#define SERVICE(ID, folder, scope) extern const struct gateway_service folder##_service;
#include "lib/aws/services.def"
#undef SERVICE

static enum compress_scope compress_scope_of(const char *name)
{
    return strcmp(name, "all") == 0           ? COMPRESS_ALL
           : strcmp(name, "auto") == 0        ? COMPRESS_AUTO
           : strcmp(name, "unencrypted") == 0 ? COMPRESS_UNENCRYPTED
                                              : COMPRESS_NONE;
}

NODISCARD static enum status open_gateway(struct server_loop *l, struct error *error)
{
    const struct server *s = l->server;
    const struct server_config *c = s->config;
    const struct gateway_options options = {
        .services =
            {
#define SERVICE(ID, folder, scope) [SIGNING_##ID] = &folder##_service,
#include "lib/aws/services.def"
#undef SERVICE
            },
        .neighbours = c->neighbours,
        .loop = l->net,
        .first = s->loops[0].gateway,
        .broker = c->id,
        .api = l->api,
        .route = l->view.route,
        .rights = l->view.rights,
        .catalog = l->view.catalog,
        .quotas = l->quotas,
        .sqs_url_base = s->config->sqs_url_base,
        .front = l->front,
        .keeps_batches = true,
        .reads_own_replicas = c->kinesis_local_reads,
        .signatures = {.wall_ms = wall_ms,
                       .signing_key = signing_key,
                       .knows_metadata = knows_metadata,
                       .ask_keys = ask_keys,
                       .key_used = key_used,
                       .skew_ms = (uint32_t)c->kinesis_clock_skew_ms,
                       .context = l},
        .find_exit = routing_find_exit,
        .controller_session = controller_session,
        .cut_off = routing_is_cut_off,
        .is_silent = routing_is_silent,
        .token_keys = token_keys,
        .context = l,
        .deduplicate = c->kinesis_deduplicate,
        .compression = compress_scope_of(c->kinesis_compression),
        .operation_limits = c->limit_operations,
        .client_metrics = c->client_metrics,
        .source_connections = c->source_connections,
        .source_handshakes = c->source_handshakes,
        .relays = &s->entrances.relays,
        .doors = &s->entrances.kinesis,
    };
    return gateway_open(&options, &l->gateway, error);
}

static bool has_dev_port(const struct server *s)
{
    return is_dev_cluster(net_tls_identity(s->tls)->cluster) &&
           s->config->kinesis_cleartext_port != 0;
}

enum status aws_open(struct server_loop *l, struct error *error)
{
    const struct server *s = l->server;
    bool is_needed = s->aws_port_count > 0 || s->entrances.kafka.count > 0;
    enum status status = is_needed ? open_gateway(l, error) : STATUS_OK;
    for (uint32_t i = 0; status == STATUS_OK && i < s->aws_port_count; i++) {
        status =
            gateway_listen(l->gateway, NULL, 0, s->aws_ports[i].tls, s->aws_ports[i].door, error);
    }
    if (status == STATUS_OK && has_dev_port(s)) {
        const struct dev_port_options options = {.loop = l->net,
                                                 .gateway = l->gateway,
                                                 .listener = s->aws_port_count - 1,
                                                 .tls = s->public_tls,
                                                 .forward = s->config->dev_forward};
        status = dev_port_open(&options, &l->dev_port, error);
    }
    return status;
}

/* ---- native calls ---- */

static struct access_caller identify(const void *judge, const struct session_call *call,
                                     char source[NET_SOURCE_BYTES])
{
    return judge_caller(judge, call, source);
}

static void serve_sns(struct server_loop *l, struct session_call *call)
{
    const struct server *s = l->server;
    const struct route_broker *own = route_broker(l->view.route, s->config->id);
    if (s->aws_port_count == 0) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                            "topics need the AWS APIs: set the brokers' kinesis-listen-port");
        return;
    }
    /* Subscribers may not trust the cluster's certificate, so a plaintext port comes first. */
    const struct aws_port *port =
        &s->aws_ports[s->config->kinesis_cleartext_port != 0 ? s->aws_port_count - 1 : 0];
    gateway_serve_native(l->gateway,
                         &(struct gateway_native){.call = call,
                                                  .identify = identify,
                                                  .context = &l->judge,
                                                  .host = own != NULL ? own->host : port->host,
                                                  .port = port->number,
                                                  .has_tls = port->tls != NULL});
}

static void add_samples(struct server_loop *l, struct session_call *call)
{
    Weir__HistorySamples *in =
        weir__history_samples__unpack(NULL, call->body.size, call->body.data);
    for (size_t i = 0; in != NULL && i < in->n_samples; i++) {
        const Weir__HistorySamples__Sample *sample = in->samples[i];
        uint32_t metric = (uint32_t)sample->metric;
        if (metric < HISTORY_METRICS && history_definitions[metric].scope == HISTORY_OF_TOPIC) {
            history_record(l->history, (struct history_subject){.resource = sample->topic}, metric,
                           sample->value);
        }
    }
    weir__history_samples__free_unpacked(in, NULL);
    session_reply(call, (struct session_payload){0});
}

bool aws_called(struct server_loop *l, struct session_call *call)
{
    if (call->method != RPC_SNS_CALL && call->method != RPC_HISTORY_ADD) {
        return false;
    }
    (call->method == RPC_SNS_CALL ? serve_sns : add_samples)(l, call);
    return true;
}

/* ---- ports ---- */

static void add_port(struct server *s, const char *host, uint16_t number, struct net_tls *tls,
                     const struct door *door)
{
    s->aws_ports[s->aws_port_count++] =
        (struct aws_port){.server = s, .host = host, .number = number, .tls = tls, .door = door};
}

enum status aws_prepare(struct server *s, struct error *error)
{
    const struct server_config *c = s->config;
    const char *host = c->kinesis_listen_host[0] == '\0' ? c->listen_host : c->kinesis_listen_host;
    const char *cert = c->kinesis_cert_file[0] == '\0' ? c->cert_file : c->kinesis_cert_file;
    const char *key = c->kinesis_cert_file[0] == '\0' ? c->key_file : c->kinesis_key_file;
    struct entrances *e = &s->entrances;
    if (c->dev_forward[0] != '\0' && !has_dev_port(s)) {
        return error_set(error, STATUS_INVALID, "dev-forward: only weir dev forwards requests");
    }
    enum status status = entrances_read(e, c, s->advertised_host, error);
    if (status == STATUS_OK &&
        (c->kinesis_listen_port != 0 || e->kinesis.count > 0 || has_dev_port(s) ||
         c->kafka_listen_port != 0 || e->kafka.doors.count > 0)) {
        status = net_tls_open_public(cert, key, &s->public_tls, error);
    }
    status = status == STATUS_OK ? entrances_open(e, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (c->kinesis_listen_port != 0) {
        add_port(s, host, c->kinesis_listen_port, s->public_tls, NULL);
    }
    for (uint32_t i = 0; i < e->kinesis.count; i++) {
        add_port(s, e->kinesis.at[i].host, e->kinesis.at[i].port,
                 e->tls[i] != NULL ? e->tls[i] : s->public_tls, &e->kinesis.door[i]);
    }
    if (c->kinesis_cleartext_port != 0) {
        trace(TRACE_WARNING, "server", "the Kinesis interface is served in the clear on port %u",
              c->kinesis_cleartext_port);
        add_port(s, host, c->kinesis_cleartext_port, NULL, NULL);
    }
    return STATUS_OK;
}

static void on_connection(void *context, uint32_t index, int fd)
{
    const struct aws_port *at = context;
    const struct server_loop *l = &at->server->loops[index];
    if (l->dev_port != NULL && at->tls == NULL) {
        dev_port_adopt(l->dev_port, fd);
    } else {
        gateway_adopt(l->gateway, (uint32_t)(at - at->server->aws_ports), fd);
    }
}

/* Storing takes about a third of the work of a put. So where few loops have groups, those are the
 * busiest even without HTTP connections. */
enum status aws_listen(struct server *s, struct error *error)
{
    enum { LOOPS_PER_SPARED_GROUP = 4 };
    bool has_few_groups = s->group_count * LOOPS_PER_SPARED_GROUP <= s->loop_count;
    enum status status = STATUS_OK;
    for (uint32_t i = 0; status == STATUS_OK && i < s->aws_port_count; i++) {
        struct aws_port *at = &s->aws_ports[i];
        status = net_port_open(s->pool, at->host, at->number, on_connection, at, &at->port, error);
        if (status == STATUS_OK && has_few_groups) {
            net_port_spare_loops(at->port, s->group_count);
        }
    }
    return status;
}

void aws_stop_listening(struct server *s)
{
    for (uint32_t i = 0; i < s->aws_port_count; i++) {
        net_port_close(s->aws_ports[i].port);
        s->aws_ports[i].port = NULL;
    }
}
