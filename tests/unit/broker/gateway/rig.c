#include "tests/unit/broker/gateway/rig.h"

#include <stdio.h>

#include "base/hex.h"
#include "base/sha256.h"
#include "broker/gateway/private.h"
#include "broker/stream/route/route.h"
#include "proto/schema/service.pb-c.h"
#include "proto/wire/batch.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/fake_net.h"

#define SECRET "secret of joe"
#define TIME   "20150830T123600Z"
enum { NOW_S = 1440938160, BROKERS = 3 };

struct rig rig;

/* ---- HTTP ---- */

void http_respond(struct http_request *request, uint16_t status, const struct http_header *headers,
                  uint32_t header_count, struct buf *body)
{
    (void)request;
    rig.status = status;
    (void)snprintf(rig.body, sizeof(rig.body), "%.*s", PRINT_BYTES(buf_bytes(body)));
    for (uint32_t i = 0; i < header_count; i++) {
        if (bytes_equal(headers[i].name, bytes_of_string("Content-Type"))) {
            (void)snprintf(rig.content_type, sizeof(rig.content_type), "%.*s",
                           PRINT_BYTES(headers[i].value));
        }
    }
    buf_release(body);
}

void http_request_warn(struct http_request *request)
{
    (void)request;
}

enum status http_request_verified(struct http_request *request, const char *principal)
{
    (void)request;
    (void)snprintf(rig.principal, sizeof(rig.principal), "%s", principal);
    return rig.has_too_many_connections ? STATUS_BUSY : STATUS_OK;
}

const struct http_header *http_header_find(const struct http_request *request, const char *name,
                                           uint32_t *out_count)
{
    assert_null(out_count);
    for (uint32_t i = 0; i < request->header_count; i++) {
        if (bytes_equal(request->headers[i].name, bytes_of_string(name))) {
            return &request->headers[i];
        }
    }
    return NULL;
}

void http_respond_begin(struct http_request *request, uint16_t status,
                        const struct http_header *headers, uint32_t header_count)
{
    (void)request;
    (void)headers;
    (void)header_count;
    fail_msg("a streamed response with status %u", status);
}

enum status http_stream_write(struct http_request *request, struct buf *piece)
{
    (void)request;
    (void)piece;
    return STATUS_UNAVAILABLE;
}

void http_stream_end(struct http_request *request, bool aborted)
{
    (void)request;
    (void)aborted;
}

/* ---- other processes ---- */

static int sessions[1 + BROKERS]; /* only their addresses matter; the first is the controller's */

enum status session_call(struct session *session, enum rpc_method method,
                         struct session_payload payload, uint32_t timeout_ms,
                         struct session_request *request,
                         void (*done)(struct session_request *request,
                                      const struct session_reply *reply))
{
    rig.timeout_ms = timeout_ms;
    assert_null(rig.call);
    if (method == RPC_SERVICE_REQUEST) {
        const Weir__ServiceRequest *in = (const Weir__ServiceRequest *)payload.body;
        (void)snprintf(rig.forwarded, sizeof(rig.forwarded), "%.*s %.*s %.*s", (int)in->method.len,
                       in->method.data, (int)in->path.len, in->path.data, (int)in->body.len,
                       in->body.data);
    } else if (method == RPC_PUT) {
        struct batch_header header;
        assert_int_equal(batch_header_decode(payload.pieces[0], &header), STATUS_OK);
        memcpy(rig.dedup_token, header.dedup_token, sizeof(rig.dedup_token));
    }
    rig.calls++;
    rig.called_broker = (uint32_t)((int *)(void *)session - sessions);
    rig.method = method;
    rig.call = request;
    rig.on_reply = done;
    return STATUS_OK;
}

void session_cancel(struct session_request *request)
{
    assert_ptr_equal(request, rig.call);
    rig_reply(STATUS_CANCELLED, "", NULL);
}

void rig_reply(enum status status, const char *hint, const ProtobufCMessage *message)
{
    uint8_t packed[256];
    struct session_request *call = rig.call;
    struct session_reply reply = {.status = status, .hint = hint};
    assert_non_null(call);
    if (message != NULL) {
        assert_true(protobuf_c_message_get_packed_size(message) <= sizeof(packed));
        reply.body = bytes_of(packed, protobuf_c_message_pack(message, packed));
    }
    rig.call = NULL;
    rig.on_reply(call, &reply);
}

void rig_advance(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        fake_timers_fire(net_now_ms(NULL) + 1);
    }
}

static struct session *broker_session(void *context, uint64_t shard, uint32_t broker,
                                      enum rpc_method method)
{
    (void)method;
    (void)shard;
    (void)context;
    assert_in_range(broker, 2, BROKERS);
    return (struct session *)(void *)&sessions[broker];
}

static void serve(void *context, struct session_call *call)
{
    (void)context;
    assert_true(api_called(rig.options.api, call));
}

static const struct route_exit *find_exit(void *context, uint64_t shard, uint32_t id)
{
    static struct route_exit exit = {.link = broker_session, .serve = serve};
    (void)shard;
    (void)id;
    exit.context = context;
    return &exit;
}

static struct session *controller_session(void *context)
{
    (void)context;
    return rig.has_controller ? (struct session *)(void *)&sessions[0] : NULL;
}

static bool is_silent(void *context, uint32_t broker)
{
    (void)context;
    return broker == rig.silent_broker;
}

static bool cut_off(void *context)
{
    (void)context;
    return rig.is_cut_off;
}

/* ---- keys and metadata ---- */

static const struct token_keys *token_keys(void *context)
{
    static const struct token_key key = {.id = 1};
    static const struct token_keys keys = {.keys = &key, .count = 1};
    (void)context;
    return &keys;
}

static uint64_t wall_ms(void *context)
{
    (void)context;
    return UINT64_C(1000) * NOW_S;
}

static enum sigv4_key signing_key(enum signing_service service, const char *access_key,
                                  const char *date, struct bytes token,
                                  uint8_t key[SIGV4_KEY_BYTES],
                                  char principal[SIGV4_PRINCIPAL_BYTES], void *context)
{
    (void)token;
    (void)context;
    if (!rig.has_keys || strcmp(access_key, "WEIRJOE") != 0) {
        return SIGV4_KEY_UNKNOWN;
    }
    (void)snprintf(principal, SIGV4_PRINCIPAL_BYTES, "joe");
    return signing_key_derive(bytes_of_string(SECRET), date, "us-east-1", signing_services[service],
                              key) == STATUS_OK
               ? SIGV4_KEY_FOUND
               : SIGV4_KEY_UNAVAILABLE;
}

static bool knows_metadata(void *context)
{
    (void)context;
    return rig.knows_metadata;
}

static bool ask_keys(void *context)
{
    (void)context;
    rig.asked_for_keys++;
    return true;
}

static void add_stream(uint32_t id, const char *name, Weir__StreamAttributes *attributes,
                       bool has_child)
{
    uint8_t first[HASH_KEY_BYTES] = {0}, last[HASH_KEY_BYTES];
    Weir__ReplicaId leader = WEIR__REPLICA_ID__INIT, follower = WEIR__REPLICA_ID__INIT;
    Weir__ReplicaId *voters[] = {&leader, &follower};
    Weir__ReplicaConfig config = WEIR__REPLICA_CONFIG__INIT;
    Weir__ShardInfo shard = WEIR__SHARD_INFO__INIT, child, *shards[] = {&shard, &child};
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams = &stream;
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    memset(last, 0xff, sizeof(last));
    leader.broker = 2;
    follower.broker = 3;
    config.n_voters = 2;
    config.voters = voters;
    shard.config = &config;
    shard.stream = stream.id = id;
    shard.phase = WEIR__SHARD_PHASE__SHARD_ACTIVE;
    shard.hash_first = (ProtobufCBinaryData){HASH_KEY_BYTES, first};
    shard.hash_last = (ProtobufCBinaryData){HASH_KEY_BYTES, last};
    shard.leader = &leader;
    child = shard;
    child.number = 1;
    shard.phase = has_child ? WEIR__SHARD_PHASE__SHARD_SEALED : shard.phase;
    stream.name = (char *)(uintptr_t)name;
    stream.state = WEIR__STREAM_STATE__STREAM_ACTIVE;
    stream.shard_count = has_child ? 2 : 1;
    stream.attributes = attributes;
    update.version = route_version(rig.route) + 1;
    update.from_version = route_version(rig.route);
    update.full = update.version == 1;
    update.n_streams = 1;
    update.n_shards = stream.shard_count;
    update.streams = &streams;
    update.shards = shards;
    assert_int_equal(route_apply(rig.route, &update, NULL), STATUS_OK);
}

void rig_close_first_shard(void)
{
    add_stream(route_stream_by_name(rig.route, "s")->id, "s", NULL, true);
}

/* ---- life ---- */

#define SERVICE(ID, folder, scope) extern const struct gateway_service folder##_service;
#include "lib/aws/services.def"
#undef SERVICE

static void close_gateway(void)
{
    if (!gateway_is_closing(rig.gateway)) {
        gateway_close(rig.gateway);
    }
    if (rig.call != NULL) {
        rig_reply(STATUS_CLOSING, "", NULL);
    }
    assert_int_equal(fake_timers_count(), 0);
    gateway_free(rig.gateway);
}

void rig_reopen(void)
{
    struct error error;
    if (rig.gateway != NULL) {
        close_gateway();
    }
    assert_int_equal(gateway_open(&rig.options, &rig.gateway, &error), STATUS_OK);
}

int rig_setup(void **state)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    Weir__StreamAttributes of_firehose = WEIR__STREAM_ATTRIBUTES__INIT;
    (void)state;
    rig = (struct rig){.route = route_new(cluster),
                       .knows_metadata = true,
                       .has_keys = true,
                       .has_controller = true};
    of_firehose.for_firehose = true;
    add_stream(1, "s", NULL, false);
    add_stream(2, "firehose.d", &of_firehose, false);
    rig.options =
        (struct gateway_options){.neighbours = true,
                                 .broker = 1,
                                 .route = rig.route,
                                 .api = api_new(&(struct api_options){.route = rig.route}),
                                 .rights = rights_new(),
                                 .signatures = {.wall_ms = wall_ms,
                                                .signing_key = signing_key,
                                                .knows_metadata = knows_metadata,
                                                .ask_keys = ask_keys,
                                                .skew_ms = SIGV4_SKEW_DEFAULT_MS},
                                 .find_exit = find_exit,
                                 .controller_session = controller_session,
                                 .cut_off = cut_off,
                                 .is_silent = is_silent,
                                 .token_keys = token_keys,
                                 .deduplicate = true,
                                 .operation_limits = "off",
                                 .client_metrics = 10};
#define SERVICE(ID, folder, scope) rig.options.services[SIGNING_##ID] = &folder##_service;
#include "lib/aws/services.def"
#undef SERVICE
    rig_reopen();
    return 0;
}

int rig_teardown(void **state)
{
    (void)state;
    close_gateway();
    api_free(rig.options.api);
    rights_free(rig.options.rights);
    route_free(rig.route);
    return 0;
}

/* ---- the client ---- */

static void hash_in_hex(const char *text, char out[65])
{
    uint8_t hash[32];
    sha256_of(bytes_of_string(text), hash);
    hex_write(hash, sizeof(hash), out);
}

static void sign(struct rig_request *request)
{
    char canonical[512], text[512], digest[65];
    uint8_t signature[32], key[SIGV4_KEY_BYTES];
    hash_in_hex(request->signed_body != NULL ? request->signed_body : request->body, digest);
    (void)snprintf(canonical, sizeof(canonical),
                   "POST\n/\n\nhost:here\nx-amz-date:" TIME "\nx-amz-target:%s\n\n"
                   "host;x-amz-date;x-amz-target\n%s",
                   request->target, digest);
    hash_in_hex(canonical, digest);
    (void)snprintf(text, sizeof(text),
                   "AWS4-HMAC-SHA256\n" TIME "\n20150830/us-east-1/%s/aws4_request\n%s",
                   request->service, digest);
    assert_int_equal(
        signing_key_derive(bytes_of_string(SECRET), "20150830", "us-east-1", request->service, key),
        STATUS_OK);
    const struct bytes to_sign = bytes_of_string(text);
    sha256_mac(bytes_of(key, sizeof(key)), &to_sign, 1, signature);
    hex_write(signature, sizeof(signature), digest);
    (void)snprintf(request->authorization, sizeof(request->authorization),
                   "AWS4-HMAC-SHA256 Credential=WEIRJOE/20150830/us-east-1/%s/aws4_request, "
                   "SignedHeaders=host;x-amz-date;x-amz-target, Signature=%s",
                   request->service, digest);
}

void rig_send(struct rig_request *request)
{
    const char *const texts[][2] = {{"host", "here"},
                                    {"x-amz-date", TIME},
                                    {"authorization", request->authorization},
                                    {"content-type", request->content_type},
                                    {"x-amz-target", request->target},
                                    {"amz-sdk-invocation-id", "a-call-of-joe"}};
    const uint32_t count = sizeof(texts) / sizeof(*texts);
    if (request->authorization[0] == '\0') {
        sign(request);
    }
    for (uint32_t i = 0; i < count; i++) {
        request->headers[i] =
            (struct http_header){bytes_of_string(texts[i][0]), bytes_of_string(texts[i][1])};
    }
    request->http = (struct http_request){.method = bytes_of_string("POST"),
                                          .path = bytes_of_string("/"),
                                          .headers = request->headers,
                                          .header_count = count,
                                          .body = bytes_of_string(request->body),
                                          .source = "127.0.0.1"};
    rig.status = 0;
    gateway_on_request(&request->http, rig.gateway);
}
