#include "broker/gateway/services.h"

#include <stdio.h>
#include <stdlib.h>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "lib/aws/sigv4.h"
#include "proto/schema/service.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/api/fake_net.h"

#define SECRET "secret of joe"
#define TIME   "20150830T123600Z"
enum { NOW_S = 1440938160 };

/* ---- a broker: HTTP, keys and a controller played by the test ---- */

static struct {
    struct services *services;
    struct rights *rights;
    uint16_t status; /* of the last answer; 0: none yet */
    char body[1024], type[64], principal[64];
    bool knows_metadata, has_keys, controller_is_there;
    unsigned served, asked_for_keys;
    struct session_request *call;
    void (*called)(struct session_request *request, const struct session_reply *reply);
    char sent[4096]; /* the method, path and body that went to the controller */
} world;

void http_respond(struct http_request *request, uint16_t status, const struct http_header *headers,
                  uint32_t header_count, struct buf *body)
{
    (void)request;
    world.status = status;
    (void)snprintf(world.body, sizeof(world.body), "%.*s", PRINT_BYTES(buf_bytes(body)));
    for (uint32_t i = 0; i < header_count; i++) {
        if (bytes_equal(headers[i].name, bytes_of_string("Content-Type"))) {
            (void)snprintf(world.type, sizeof(world.type), "%.*s", PRINT_BYTES(headers[i].value));
        }
    }
    buf_release(body);
}

enum status http_request_verified(struct http_request *request, const char *principal)
{
    (void)request;
    (void)snprintf(world.principal, sizeof(world.principal), "%s", principal);
    return STATUS_OK;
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

enum status session_call(struct session *session, enum rpc_method method,
                         struct session_payload payload, uint32_t timeout_ms,
                         struct session_request *request,
                         void (*done)(struct session_request *request,
                                      const struct session_reply *reply))
{
    (void)session;
    (void)timeout_ms;
    assert_int_equal(method, RPC_SERVICE_REQUEST);
    const Weir__ServiceRequest *in = (const Weir__ServiceRequest *)payload.body;
    (void)snprintf(world.sent, sizeof(world.sent), "%.*s %.*s %.*s", (int)in->method.len,
                   in->method.data, (int)in->path.len, in->path.data, (int)in->body.len,
                   in->body.data);
    world.call = request;
    world.called = done;
    return STATUS_OK;
}

static struct session *controller_session(void *context)
{
    static int session;
    (void)context;
    return world.controller_is_there ? (struct session *)(void *)&session : NULL;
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
    if (!world.has_keys || strcmp(access_key, "WEIRJOE") != 0) {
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
    return world.knows_metadata;
}

static bool ask_keys(void *context)
{
    (void)context;
    world.asked_for_keys++;
    return true;
}

static void requested(struct service_request *r, void *context)
{
    struct buf body = {0};
    struct bytes operation = service_target(r);
    assert_ptr_equal(context, &world);
    world.served++;
    if (service_allows(r, "firehose:PutRecord", "*")) {
        assert_int_equal(buf_append(&body, operation.data, operation.size), STATUS_OK);
        service_answer(r, 200, &body);
    }
}

static const struct service firehose = {.name = "firehose",
                                        .requested = requested,
                                        .context = &world,
                                        .shape_prefix = "com.amazonaws.firehose#"};

static int begin(void **state)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    memset(&world, 0, sizeof(world));
    world.knows_metadata = world.has_keys = world.controller_is_there = true;
    world.rights = rights_new();
    const struct services_options options = {.route = *state = route_new(cluster),
                                             .rights = world.rights,
                                             .source = {.wall_ms = wall_ms,
                                                        .signing_key = signing_key,
                                                        .knows_metadata = knows_metadata,
                                                        .ask_keys = ask_keys,
                                                        .skew_ms = SIGV4_SKEW_DEFAULT_MS},
                                             .controller_session = controller_session};
    world.services = services_new(&options);
    services_register(world.services, &firehose);
    return 0;
}

static int end(void **state)
{
    services_close(world.services);
    services_free(world.services);
    rights_free(world.rights);
    route_free(*state);
    return 0;
}

/* ---- its client ---- */

static void hex(const uint8_t *bytes, char out[65])
{
    for (int i = 0; i < 32; i++) {
        (void)snprintf(out + 2 * i, 3, "%02x", bytes[i]);
    }
}

static void sign(const char *service, const char *path, const char *body, char out[512])
{
    char canonical[512], text[512], digest[65];
    uint8_t hash[32], key[32];
    unsigned size = 32;
    (void)EVP_Digest(body, strlen(body), hash, NULL, EVP_sha256(), NULL);
    hex(hash, digest);
    int length =
        snprintf(canonical, sizeof(canonical),
                 "POST\n%s\n\nhost:here\nx-amz-date:" TIME "\n\nhost;x-amz-date\n%s", path, digest);
    (void)EVP_Digest(canonical, (size_t)length, hash, NULL, EVP_sha256(), NULL);
    hex(hash, digest);
    length = snprintf(text, sizeof(text),
                      "AWS4-HMAC-SHA256\n" TIME "\n20150830/us-east-1/%s/aws4_request\n%s", service,
                      digest);
    assert_int_equal(
        signing_key_derive(bytes_of_string(SECRET), "20150830", "us-east-1", service, key),
        STATUS_OK);
    (void)HMAC(EVP_sha256(), key, 32, (const uint8_t *)text, (size_t)length, hash, &size);
    hex(hash, digest);
    (void)snprintf(out, 512,
                   "AWS4-HMAC-SHA256 Credential=WEIRJOE/20150830/us-east-1/%s/aws4_request, "
                   "SignedHeaders=host;x-amz-date, Signature=%s",
                   service, digest);
}

struct sent {
    struct http_request http;
    struct http_header headers[5];
    char authorization[512];
};

static bool ask(struct sent *sent, const char *service, const char *type, const char *body)
{
    const char *const texts[5][2] = {{"host", "here"},
                                     {"x-amz-date", TIME},
                                     {"authorization", sent->authorization},
                                     {"content-type", type},
                                     {"x-amz-target", "Firehose_20150804.PutRecord"}};
    if (sent->authorization[0] == '\0') {
        sign(service, "/", body, sent->authorization);
    }
    for (int i = 0; i < 5; i++) {
        sent->headers[i] =
            (struct http_header){bytes_of_string(texts[i][0]), bytes_of_string(texts[i][1])};
    }
    /* A header that is not signed may not begin with x-amz-: the target is none of the form's. */
    sent->http = (struct http_request){.method = bytes_of_string("POST"),
                                       .path = bytes_of_string("/"),
                                       .headers = sent->headers,
                                       .header_count = 4,
                                       .body = bytes_of_string(body),
                                       .source = "127.0.0.1"};
    world.status = 0;
    return services_take(world.services, &sent->http);
}

#define JSON "application/x-amz-json-1.1"
#define FORM "application/x-www-form-urlencoded; charset=utf-8"

TEST_IN(begin, end, the_scope_of_the_signature_names_the_service)
{
    struct sent sent = {0};
    assert_true(ask(&sent, "firehose", JSON, "{}"));
    assert_int_equal(world.status, 200);
    assert_string_equal(world.principal, "joe");
    assert_string_equal(world.type, JSON);
    assert_int_equal(world.served, 1);
}

TEST_IN(begin, end, what_is_for_kinesis_or_for_nobody_here_is_left_alone)
{
    struct sent kinesis = {0}, s3 = {0}, unsigned_one = {.authorization = "Basic YTpi"};
    assert_false(ask(&kinesis, "kinesis", JSON, "{}"));
    assert_false(ask(&s3, "s3", JSON, "{}"));
    assert_false(ask(&unsigned_one, "firehose", JSON, "{}"));
    assert_int_equal(world.status, 0);
}

TEST_IN(begin, end, a_forged_request_never_reaches_its_service)
{
    struct sent sent = {0};
    sign("firehose", "/", "{}", sent.authorization);
    assert_true(ask(&sent, "firehose", JSON, "{\"a\":1}"));
    assert_int_equal(world.status, 400);
    assert_non_null(strstr(world.body, "\"com.amazonaws.firehose#InvalidSignatureException\""));
    assert_int_equal(world.served, 0);
}

TEST_IN(begin, end, a_new_key_is_waited_for)
{
    struct sent sent = {0};
    world.has_keys = false;
    assert_true(ask(&sent, "firehose", JSON, "{}"));
    assert_int_equal(world.status, 0);
    assert_int_equal(world.asked_for_keys, 1);
    world.has_keys = true;
    fake_timers_fire(net_now_ms(NULL) + VERIFY_WAIT_MS);
    assert_int_equal(world.status, 200);
}

TEST_IN(begin, end, who_waits_is_answered_at_the_end)
{
    struct sent sent = {0};
    world.knows_metadata = false;
    assert_true(ask(&sent, "firehose", JSON, "{}"));
    assert_int_equal(world.status, 0);
    services_close(world.services);
    assert_int_equal(world.status, 503);
}

TEST_IN(begin, end, requests_about_identities_travel_whole_to_the_controllers)
{
    struct sent sent = {0};
    Weir__ServiceAnswer answer = WEIR__SERVICE_ANSWER__INIT;
    char joe[] = "joe";
    uint8_t packed[64];
    world.has_keys = false; /* none are needed here */
    assert_true(ask(&sent, "sts", FORM, "Action=GetCallerIdentity&Version=2011-06-15"));
    assert_string_equal(world.sent, "POST / Action=GetCallerIdentity&Version=2011-06-15");
    answer.status = 403;
    answer.body = (ProtobufCBinaryData){.data = (uint8_t *)joe, .len = 3};
    answer.principal = joe;
    const struct session_reply reply = {
        .body = bytes_of(packed, weir__service_answer__pack(&answer, packed))};
    world.called(world.call, &reply);
    assert_int_equal(world.status, 403);
    assert_string_equal(world.body, "joe");
    assert_string_equal(world.type, "text/xml");
}

TEST_IN(begin, end, without_controllers_the_answer_is_one_that_is_tried_again)
{
    struct sent sent = {0};
    world.controller_is_there = false;
    assert_true(ask(&sent, "sts", FORM, "Action=GetCallerIdentity"));
    for (uint64_t at = 0; world.status == 0 && at <= SERVICE_REQUEST_MS; at += VERIFY_WAIT_MS) {
        fake_timers_fire(net_now_ms(NULL) + at + VERIFY_WAIT_MS);
        if (at == 1000) {
            services_close(world.services);
        }
    }
    assert_int_equal(world.status, 503);
    assert_non_null(strstr(world.body, "<Code>ServiceUnavailable</Code>"));
}
