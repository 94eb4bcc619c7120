#include "tests/unit/broker/gateway/kinesis/testbed.h"
#include "broker/stream/quota/quota.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/private.h"
#include "lib/aws/event_stream.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/fake_net.h"

enum { CREATED_S = 1700000000, LEADER = 1, SHARDS_MAX = 16 };

/* ---- HTTP, instead of lib/http/http.h's functions ---- */

static uint16_t answered; /* 0: not yet */
static struct buf answer_body;
static struct http_request *subscribed; /* whose answer has begun and not ended; or NULL */
static uint32_t events;                 /* that came of it */

const struct http_header *http_header_find(const struct http_request *request, const char *name,
                                           uint32_t *out_count)
{
    (void)request;
    (void)name;
    (void)out_count;
    return NULL;
}

void http_request_warn(struct http_request *request)
{
    (void)request;
}

enum status http_request_verified(struct http_request *request, const char *principal)
{
    (void)request;
    (void)principal;
    return STATUS_OK;
}

void http_respond(struct http_request *request, uint16_t status, const struct http_header *headers,
                  uint32_t header_count, struct buf *body)
{
    (void)request;
    (void)headers;
    (void)header_count;
    assert_int_equal(answered, 0);
    answered = status;
    answer_body = *body;
    *body = (struct buf){0};
}

void http_respond_begin(struct http_request *request, uint16_t status,
                        const struct http_header *headers, uint32_t header_count)
{
    (void)headers;
    (void)header_count;
    assert_int_equal(answered, 0);
    answered = status;
    subscribed = request;
    events = 0;
}

enum status http_stream_write(struct http_request *request, struct buf *piece)
{
    assert_ptr_equal(request, subscribed);
    struct bytes rest = buf_bytes(piece);
    while (rest.size > 0) {
        struct event_message message;
        assert_int_equal(event_stream_decode(rest, &message), STATUS_OK);
        assert_int_equal(buf_append(&answer_body, message.payload.data, message.payload.size),
                         STATUS_OK);
        events += message.payload.size > 2; /* not the initial response */
        rest = bytes_of(rest.data + message.size, rest.size - message.size);
    }
    buf_release(piece);
    return STATUS_OK;
}

void http_stream_end(struct http_request *request, bool aborted)
{
    (void)aborted;
    assert_ptr_equal(request, subscribed);
    subscribed = NULL;
}

/* ---- other nodes: controllers that know of metadata, brokers that answer one thing ---- */

static struct {
    struct session_request *request;
    void (*done)(struct session_request *request, const struct session_reply *reply);
    enum rpc_method method;
    bool is_known; /* the stream whose metadata are wanted */
} asked;

enum status session_call(struct session *session, enum rpc_method method,
                         struct session_payload payload, uint32_t timeout_ms,
                         struct session_request *request,
                         void (*done)(struct session_request *request,
                                      const struct session_reply *reply))
{
    (void)session;
    (void)timeout_ms;
    assert_null(asked.request);
    asked.request = request;
    asked.done = done;
    asked.method = method;
    if (method == RPC_GET_METADATA) {
        const char *name = ((const Weir__GetMetadata *)payload.body)->stream;
        asked.is_known = strcmp(name, "") == 0 || strcmp(name, "s") == 0;
    }
    return STATUS_OK;
}

void session_cancel(struct session_request *request)
{
    (void)request;
}

static void answer_metadata(struct testbed *f, struct session_request *request)
{
    uint8_t packed[64];
    Weir__MetadataUpdate update;
    struct session_reply reply = {.more = true};
    f->refresh(f);
    weir__metadata_update__init(&update);
    update.version = f->newest != 0 ? f->newest : route_version(f->route);
    reply.body = bytes_of(packed, weir__metadata_update__pack(&update, packed));
    for (uint32_t i = 0; i < f->parts; i++) {
        asked.done(request, &reply);
        assert_int_equal(answered, 0); /* else the next part would come to nobody */
    }
    reply.more = false;
    asked.done(request, &reply);
}

static void answer_asked(struct testbed *f)
{
    struct session_request *request = asked.request;
    asked.request = NULL;
    if (request != NULL && asked.method == RPC_GET_METADATA && !asked.is_known) {
        asked.done(request, &(struct session_reply){.status = STATUS_NOT_FOUND, .hint = ""});
    } else if (request != NULL && asked.method == RPC_GET_METADATA) {
        answer_metadata(f, request);
    } else if (request != NULL) {
        asked.done(request, &(struct session_reply){.status = f->elsewhere, .hint = ""});
    }
}

static struct session *any_session(void)
{
    static int session; /* an address is all that matters of it */
    return (struct session *)(void *)&session;
}

static struct session *broker(void *context, uint64_t shard, uint32_t id, enum rpc_method method)
{
    (void)method;
    (void)shard;
    (void)context;
    (void)id;
    return any_session();
}

static void serve(void *context, struct session_call *call)
{
    assert_true(api_called(((struct testbed *)context)->api, call));
}

static const struct route_exit *find_exit(void *context, uint64_t shard, uint32_t id)
{
    static struct route_exit exit = {.link = broker, .serve = serve};
    (void)shard;
    (void)id;
    exit.context = context;
    return &exit;
}

static struct session *controller(void *context)
{
    (void)context;
    return any_session();
}

static bool is_silent(void *context, uint32_t id)
{
    (void)context;
    (void)id;
    return false;
}

static bool cut_off(void *context)
{
    (void)context;
    return false;
}

static bool knows_metadata(void *context)
{
    (void)context;
    return true;
}

static enum sigv4_key signing_key(enum signing_service service, const char *access_key,
                                  const char *date, struct bytes token,
                                  uint8_t key[SIGV4_KEY_BYTES],
                                  char principal[SIGV4_PRINCIPAL_BYTES], void *context)
{
    (void)service;
    (void)access_key;
    (void)date;
    (void)token;
    (void)context;
    memset(key, 0, SIGV4_KEY_BYTES);
    principal[0] = 0;
    return SIGV4_KEY_FOUND;
}

static uint64_t wall_ms(void *context)
{
    return ((struct testbed *)context)->world.wall_ms;
}

static const struct token_keys *token_keys(void *context)
{
    static const struct token_key key = {.id = 1};
    static const struct token_keys keys = {.keys = &key, .count = 1};
    (void)context;
    return &keys;
}

static void confirm(void *context, struct api_tip *tip)
{
    (void)context;
    tip->done(tip, true);
}

/* ---- metadata ---- */

static void fill_shard(Weir__ShardInfo *info, const struct testbed_shard *from, uint32_t number,
                       uint8_t keys[2][HASH_KEY_BYTES], Weir__ReplicaId *leader)
{
    weir__shard_info__init(info);
    weir__replica_id__init(leader);
    leader->broker = from->leader == 0 ? LEADER : from->leader;
    memset(keys[0], 0, HASH_KEY_BYTES);
    memset(keys[1], 0xff, HASH_KEY_BYTES);
    keys[0][0] = from->first;
    keys[1][0] = from->last;
    info->number = number;
    info->created_s = CREATED_S;
    info->phase = from->phase;
    info->closed_ms = from->closed_ms;
    info->hash_first = (ProtobufCBinaryData){HASH_KEY_BYTES, keys[0]};
    info->hash_last = (ProtobufCBinaryData){HASH_KEY_BYTES, keys[1]};
    info->leader = leader;
    info->n_parents = from->parent_count;
    info->parents = (uint32_t *)(uintptr_t)from->parents;
}

void testbed_shards(struct testbed *f, const struct testbed_shard *shards, uint32_t count)
{
    static char name[] = "s";
    static uint8_t keys[SHARDS_MAX][2][HASH_KEY_BYTES];
    static Weir__ReplicaId leaders[SHARDS_MAX];
    static Weir__ShardInfo rows[SHARDS_MAX], *rows_at[SHARDS_MAX];
    Weir__StreamInfo stream, *stream_at = &stream;
    Weir__MetadataUpdate update;
    assert_true(count <= SHARDS_MAX);
    weir__stream_info__init(&stream);
    weir__metadata_update__init(&update);
    stream.id = f->stream;
    stream.name = name;
    stream.state = f->state;
    stream.shard_count = count;
    stream.retention_hours = f->retention_hours;
    stream.created_ms = UINT64_C(1000) * CREATED_S;
    stream.attributes = f->attributes;
    for (uint32_t i = 0; i < count; i++) {
        rows_at[i] = &rows[i];
        fill_shard(&rows[i], &shards[i], i, keys[i], &leaders[i]);
        rows[i].stream = f->stream;
    }
    update.full = true;
    update.version = route_version(f->route) + 1;
    update.n_streams = 1;
    update.streams = &stream_at;
    update.n_shards = count;
    update.shards = rows_at;
    assert_int_equal(route_apply(f->route, &update, NULL), STATUS_OK);
}

/* ---- life ---- */

static void open_with(struct testbed *f, struct api_limits limits, enum compress_scope compression)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    *f = (struct testbed){.stream = (uint32_t)(SHARD_ID >> 32),
                          .state = WEIR__STREAM_STATE__STREAM_ACTIVE,
                          .retention_hours = 24};
    world_open(&f->world);
    f->route = route_new(cluster);
    /* The world's shard is number 2; the two before it have gone. */
    const struct testbed_shard shards[] = {
        {.phase = WEIR__SHARD_PHASE__SHARD_DELETED},
        {.phase = WEIR__SHARD_PHASE__SHARD_DELETED},
        {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE}};
    testbed_shards(f, shards, 3);
    f->quotas = quotas_new();
    assert_non_null(f->quotas);
    const struct api_options api = {.shards = f->world.broker[LEADER].shards,
                                    .quotas = f->quotas,
                                    .route = f->route,
                                    .broker = LEADER,
                                    .confirm = confirm,
                                    .limits = limits};
    f->api = api_new(&api);
    assert_non_null(f->api);
    f->rights = rights_new();
    assert_non_null(f->rights);
    const struct gateway_options options = {.services = {[SIGNING_KINESIS] = &kinesis_service},
                                            .api = f->api,
                                            .rights = f->rights,
                                            .route = f->route,
                                            .broker = LEADER,
                                            .find_exit = find_exit,
                                            .cut_off = cut_off,
                                            .is_silent = is_silent,
                                            .controller_session = controller,
                                            .signatures = {.wall_ms = wall_ms,
                                                           .signing_key = signing_key,
                                                           .knows_metadata = knows_metadata,
                                                           .context = f},
                                            .token_keys = token_keys,
                                            .operation_limits = "off",
                                            .compression = compression,
                                            .context = f};
    struct error error;
    assert_int_equal(gateway_open(&options, &f->gateway, &error), STATUS_OK);
    world_elect(&f->world, LEADER, 1);
}

void testbed_open(struct testbed *f)
{
    open_with(f, (struct api_limits){0}, COMPRESS_NONE);
}

void testbed_open_limited(struct testbed *f, struct api_limits limits)
{
    open_with(f, limits, COMPRESS_NONE);
}

void testbed_open_compressing(struct testbed *f)
{
    open_with(f, (struct api_limits){0}, COMPRESS_ALL);
}

void testbed_close(struct testbed *f)
{
    gateway_close(f->gateway);
    api_close(f->api);
    world_close(&f->world);
    gateway_free(f->gateway);
    rights_free(f->rights);
    api_free(f->api);
    quotas_free(f->quotas);
    route_free(f->route);
    free(f->answer);
}

/* ---- calls ---- */

static void spend(struct arena *arena, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++) {
        (void)arena_take_bytes(arena, 1);
        arena->limit = arena->taken;
    }
}

static struct gateway_request *open_request(struct testbed *f, struct http_request *http,
                                            const char *operation)
{
    char target[128];
    int size = snprintf(target, sizeof(target), "Kinesis_20131202.%s", operation);
    struct gateway_request *r =
        request_new(f->gateway, &f->gateway->entries[SIGNING_KINESIS], http);
    assert_non_null(r);
    (void)snprintf(r->caller.region, sizeof(r->caller.region), "%s", gateway_region(f->gateway));
    r->protocol = f->is_cbor ? AWS_CBOR : r->protocol;
    spend(&r->arena, f->spent);
    r->refreshed = f->refresh == NULL;
    r->operation = api_operation_find(bytes_of(target, (size_t)size));
    assert_int_not_equal(r->operation, API_OPERATIONS);
    return r;
}

static void keep_answer(struct testbed *f)
{
    free(f->answer);
    f->answer = calloc(1, answer_body.size + 1);
    assert_non_null(f->answer);
    if (answer_body.size > 0) {
        memcpy(f->answer, answer_body.data, answer_body.size);
    }
    buf_release(&answer_body);
}

/* Lets time pass, for as long as it takes to bring an answer, or a subscription's events; or, with
 * `left`, its end. */
static void wait_for(struct testbed *f, bool left)
{
    uint64_t event_ms = net_now_ms(NULL);
    for (uint64_t i = 0, seen = events; i < (f->step_ms == 0 ? 100 : 1000); i++) {
        f->silence_ms = max_u64(f->silence_ms, net_now_ms(NULL) - event_ms);
        event_ms = seen == events ? event_ms : net_now_ms(NULL);
        seen = events;
        bool waits = subscribed != NULL && (left || events < f->events);
        if (answered != 0 && !waits) {
            return;
        }
        answer_asked(f);
        world_settle(&f->world);
        fake_timers_fire(net_now_ms(NULL) + (f->step_ms == 0 ? i * i : f->step_ms));
    }
}

uint16_t testbed_call(struct testbed *f, const char *operation, const char *format, ...)
{
    static char input[256 * 1024];
    struct http_request http = {.source = "127.0.0.1"};
    struct gateway_request *r = open_request(f, &http, operation);
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(input, sizeof(input), format, arguments);
    va_end(arguments);
    assert_in_range(size, 2, sizeof(input) - 1);
    answered = 0;
    http.body = bytes_of(input, (size_t)size);
    operation_begin(r);
    gateway_release(r);
    wait_for(f, false);
    assert_int_not_equal(answered, 0);
    if (subscribed != NULL) {
        http.gone = true;
        http.cancelled(&http);
        wait_for(f, true);
        assert_null(subscribed);
    }
    keep_answer(f);
    return answered;
}

const char *testbed_text(const struct testbed *f, const char *name)
{
    static char text[4096];
    char start[128];
    int size = snprintf(start, sizeof(start), "\"%s\":\"", name);
    const char *at = strstr(f->answer, start);
    size_t length = at == NULL ? 0 : strcspn(at + size, "\"");
    assert_true(length < sizeof(text));
    if (length > 0) {
        memcpy(text, at + size, length);
    }
    text[length] = '\0';
    return text;
}

uint32_t testbed_count(const struct testbed *f, const char *text)
{
    uint32_t count = 0;
    for (const char *at = f->answer; (at = strstr(at, text)) != NULL; at++) {
        count++;
    }
    return count;
}
