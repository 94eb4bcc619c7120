/* Against a server on the same loop. A request's body is the status that it gets, "hang", "long"
 * or "error". */
#include "apps/topics/push/push.h"

#include <curl/curl.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "lib/http/http.h"
#include "proto/net/stream.h"
#include "tests/support/test.h"
#include "tests/unit/proto/net/certs.h"

enum { MANY = 200 };

struct post {
    struct push_request request;
    struct push_result result;
    char reason[ERROR_TEXT_BYTES];
    unsigned done;
};

static struct {
    struct net_loop *loop;
    struct http_server *server;
    struct net_tls *tls;
    struct push *push;
    char url[64], headers[2048];
    struct push_endpoint *endpoints[MANY];
    struct http_request *held[MANY];
    struct post posts[MANY];
    unsigned endpoint_count, held_count, post_count, requests, signatures;
} w;

static void on_request(struct http_request *request, void *data)
{
    (void)data;
    char word[8], *at = w.headers;
    (void)snprintf(word, sizeof(word), "%.*s", (int)request->body.size, request->body.data);
    for (uint32_t i = 0; i < request->header_count; i++) {
        const struct http_header *h = &request->headers[i];
        at += snprintf(at, 128, "%.*s=%.*s;", (int)h->name.size, h->name.data, (int)h->value.size,
                       h->value.data);
    }
    w.requests++;
    if (strcmp(word, "hang") == 0) {
        w.held[w.held_count++] = request;
        return;
    }
    struct buf body = {0};
    if (strcmp(word, "throw") == 0) {
        static const char exception[] = "{\"errorMessage\": \"m\", \"errorType\": \"KeyError\"}";
        assert_int_equal(buf_append(&body, exception, strlen(exception)), STATUS_OK);
    }
    while (strcmp(word, "long") == 0 && body.size < 200000) {
        assert_int_equal(buf_append(&body, w.headers, sizeof(w.headers)), STATUS_OK);
    }
    const struct http_header header = {
        bytes_of_string(strcmp(word, "error") == 0 ? "X-Amz-Function-Error" : "Location"),
        bytes_of_string(w.url)};
    uint16_t status = (uint16_t)strtoul(word, NULL, 10);
    http_respond(request, status != 0 ? status : 200, &header, 1, &body);
}

static void listen_at(const char *prefix)
{
    uint16_t port;
    assert_int_equal(http_server_listen(w.server, "127.0.0.1", 0, w.tls, NULL, &port, NULL),
                     STATUS_OK);
    (void)snprintf(w.url, sizeof(w.url), "%s127.0.0.1:%u/hook", prefix, port);
}

static void open_push(const char *allow, uint32_t connections)
{
    struct guard guard;
    assert_int_equal(guard_parse(allow, &guard, NULL), STATUS_OK);
    const struct push_options options = {
        .loop = net_loop_uv(w.loop), .guard = &guard, .connections = connections};
    push_close(w.push);
    assert_int_equal(push_open(&options, &w.push), STATUS_OK);
}

static int begin(void **state)
{
    (void)state;
    static const struct http_handlers handlers = {.requested = on_request};
    memset(&w, 0, sizeof(w));
    assert_int_equal(curl_global_init(CURL_GLOBAL_DEFAULT), CURLE_OK);
    w.loop = net_loop_new(NULL);
    w.server = http_server_open(&(struct http_options){
        .loop = w.loop, .limits = http_limits_default, .handlers = &handlers});
    listen_at("http://");
    open_push("127.0.0.1", 4096);
    return 0;
}

static int end(void **state)
{
    (void)state;
    while (w.endpoint_count > 0) {
        push_endpoint_close(w.endpoints[--w.endpoint_count]);
    }
    assert_int_equal(push_stats(w.push).active + push_stats(w.push).waiting, 0);
    push_close(w.push);
    while (w.held_count > 0) {
        http_respond(w.held[--w.held_count], 200, NULL, 0, NULL);
    }
    http_server_close(w.server);
    net_loop_free(w.loop);
    net_tls_close(w.tls);
    curl_global_cleanup();
    return 0;
}

static void run_until(const unsigned *counter, unsigned value)
{
    while (*counter < value) {
        (void)uv_run(net_loop_uv(w.loop), UV_RUN_NOWAIT);
        uv_sleep(*counter < value);
    }
}

static struct push_endpoint *open_endpoint(struct push_endpoint_options options)
{
    struct push_endpoint **out = &w.endpoints[w.endpoint_count++];
    assert_int_equal(push_endpoint_open(w.push, &options, out, NULL), STATUS_OK);
    return *out;
}
#define ENDPOINT(...) open_endpoint((struct push_endpoint_options){.url = w.url, __VA_ARGS__})

static void on_done(struct push_request *request, const struct push_result *result)
{
    struct post *post = CONTAINER_OF(request, struct post, request);
    assert_int_equal(post->done++, 0);
    post->result = *result;
    (void)snprintf(post->reason, sizeof(post->reason), "%s", result->reason);
}

static struct post *post(struct push_endpoint *endpoint, const char *body)
{
    struct post *p = &w.posts[w.post_count++];
    p->request = (struct push_request){.message_id = "id",
                                       .topic_arn = "topic",
                                       .subscription_arn = "subscription",
                                       .body = bytes_of_string(body),
                                       .on_done = on_done};
    push_send(endpoint, &p->request);
    return p;
}

static enum push_outcome outcome(struct post *p)
{
    run_until(&p->done, 1);
    return p->result.outcome;
}

TEST_IN(begin, end, the_status_decides_and_one_connection_serves_all_requests)
{
    struct push_endpoint *endpoint = ENDPOINT(.function_arn = NULL);
    assert_int_equal(outcome(post(endpoint, "204")), PUSH_DELIVERED);
    assert_int_equal(outcome(post(endpoint, "307")), PUSH_REJECTED);
    assert_int_equal(outcome(post(endpoint, "404")), PUSH_REJECTED);
    assert_int_equal(outcome(post(endpoint, "429")), PUSH_FAILED);
    assert_int_equal(outcome(post(endpoint, "503")), PUSH_FAILED);
    assert_int_equal(push_endpoint_health(endpoint), PUSH_HEALTHY);
    assert_int_equal(outcome(post(endpoint, "error")), PUSH_DELIVERED);
    assert_int_equal(outcome(post(ENDPOINT(.function_arn = "f"), "error")), PUSH_FAILED);
    assert_int_equal(outcome(post(endpoint, "throw")), PUSH_DELIVERED);
    assert_int_equal(outcome(post(ENDPOINT(.function_arn = "f"), "throw")), PUSH_FAILED);
    assert_int_equal(outcome(post(endpoint, "long")), PUSH_DELIVERED);
    assert_int_equal(w.requests, 10);
    assert_int_equal(push_stats(w.push).connections, 1);
}

TEST_IN(begin, end, headers_and_credentials_are_those_of_each_request)
{
    struct post *p =
        post(ENDPOINT(.user = "u", .password = "p", .content_type = "text/csv"), "200");
    p->request.is_raw = true;
    outcome(p);
    assert_non_null(strstr(w.headers, "authorization=Basic dTpw;"));
    assert_non_null(strstr(w.headers, "type=Notification;x-amz-sns-message-id=id;"
                                      "x-amz-sns-topic-arn=topic;"
                                      "x-amz-sns-subscription-arn=subscription;"
                                      "x-amz-sns-rawdelivery=true;content-type=text/csv;"));
    p = post(ENDPOINT(.user = NULL), "200");
    p->request.type = ENVELOPE_SUBSCRIPTION_CONFIRMATION;
    outcome(p);
    assert_null(strstr(w.headers, "authorization"));
    assert_non_null(strstr(w.headers, "=topic;content-type=text/plain; charset=UTF-8;"));
    assert_int_equal(outcome(post(ENDPOINT(.content_type = "a\r\nb: c"), "200")), PUSH_FAILED);
    assert_int_equal(w.requests, 2);
}

TEST_IN(begin, end, the_guard_holds_also_for_a_connection_that_a_function_has_opened)
{
    open_push("", 16);
    struct push_endpoint *subscriber = ENDPOINT(.function_arn = NULL);
    assert_int_equal(outcome(post(subscriber, "200")), PUSH_FAILED);
    assert_int_equal(push_stats(w.push).connections, 0);
    assert_int_equal(outcome(post(ENDPOINT(.function_arn = "f"), "200")), PUSH_DELIVERED);
    struct post *denied = post(subscriber, "200");
    assert_int_equal(outcome(denied), PUSH_FAILED);
    assert_non_null(strstr(denied->reason, "`allow`"));
    assert_int_equal(w.requests, 1);
    const struct push_endpoint_options bad = {.url = "hook"};
    assert_int_equal(push_endpoint_open(w.push, &bad, &subscriber, NULL), STATUS_INVALID);
}

TEST_IN(begin, end, https_needs_a_certificate_of_a_known_ca)
{
    struct certs certs;
    char paths[3][2 * CERTS_PATH_BYTES], ca[4096] = "";
    const char *const names[] = {"127.0.0.1.pem", "127.0.0.1.key", "ca.pem"};
    certs_init(&certs);
    certs_make(&certs, "127.0.0.1", NULL, (struct certs_dates){-60, 3600});
    for (int i = 0; i < 3; i++) {
        (void)snprintf(paths[i], sizeof(paths[i]), "%s/%s", certs.dir, names[i]);
    }
    assert_int_equal(net_tls_open_public(paths[0], paths[1], &w.tls, NULL), STATUS_OK);
    FILE *file = fopen(paths[2], "r");
    assert_true(fread(ca, 1, sizeof(ca) - 1, file) > 0 && fclose(file) == 0);
    certs_release(&certs);
    listen_at("https://u:p@");
    assert_int_equal(outcome(post(ENDPOINT(.ca_pem = ca), "200")), PUSH_DELIVERED);
    assert_non_null(strstr(w.headers, "authorization=Basic dTpw;"));
    assert_int_equal(outcome(post(ENDPOINT(.ca_pem = NULL), "200")), PUSH_FAILED);
    assert_int_equal(outcome(post(ENDPOINT(.ca_pem = ca), "long")), PUSH_DELIVERED);
    assert_int_equal(outcome(post(ENDPOINT(.ca_pem = ca), "200")), PUSH_DELIVERED);
}

TEST_IN(begin, end, an_endpoint_earns_requests_up_to_its_limit_and_a_timeout_is_a_failure)
{
    struct push_endpoint *endpoint = ENDPOINT(.concurrency = 8, .attempt_ms = 600000);
    for (int i = 0; i < 20; i++) {
        post(endpoint, i < 10 ? "200" : "hang");
    }
    run_until(&w.held_count, 8);
    assert_int_equal(outcome(post(ENDPOINT(.attempt_ms = 30), "hang")), PUSH_FAILED);
    assert_int_equal(push_stats(w.push).active, 8);
    assert_int_equal(push_stats(w.push).waiting, 2);
}

static void hang_many_beside_a_healthy_one(unsigned limit)
{
    for (unsigned quarters = 1; quarters <= 3; quarters += 2) {
        for (unsigned i = 0; i < limit; i++) {
            post(ENDPOINT(.health = quarters == 1 ? PUSH_FAILING : PUSH_UNTRIED,
                          .attempt_ms = 600000),
                 "hang");
        }
        run_until(&w.held_count, limit * quarters / 4);
        assert_int_equal(outcome(post(ENDPOINT(.health = PUSH_HEALTHY), "200")), PUSH_DELIVERED);
        assert_int_equal(push_stats(w.push).active, limit * quarters / 4);
    }
    push_cancel(&w.posts[0].request);
    run_until(&w.held_count, limit * 3 / 4 + 1);
}

TEST_IN(begin, end, endpoints_that_hang_leave_room_at_their_host)
{
    for (unsigned i = 0; i < 2 * PUSH_HOST_REQUESTS_MAX; i++) {
        post(ENDPOINT(.health = PUSH_HEALTHY, .attempt_ms = 600000), "hang");
    }
    assert_int_equal(outcome(post(ENDPOINT(.health = PUSH_HEALTHY), "200")), PUSH_DELIVERED);
    run_until(&w.held_count, 2 * PUSH_HOST_REQUESTS_MAX);
}

TEST_IN(begin, end, endpoints_that_hang_leave_room_at_the_worker)
{
    open_push("127.0.0.1", 10);
    hang_many_beside_a_healthy_one(8);
}

TEST_IN(begin, end, owners_with_many_endpoints_leave_room_for_a_newcomer)
{
    const unsigned taken[] = {24, 30};
    open_push("127.0.0.1", 32);
    for (uint32_t owner = 0; owner < 2; owner++) {
        for (int i = 0; i < 40; i++) {
            post(ENDPOINT(.owner = owner, .health = PUSH_HEALTHY, .attempt_ms = 600000), "hang");
        }
        run_until(&w.held_count, taken[owner]);
        assert_int_equal(push_stats(w.push).active, taken[owner]);
        assert_int_equal(outcome(post(ENDPOINT(.owner = 9), "200")), PUSH_DELIVERED);
    }
}

TEST_IN(begin, end, large_responses_of_functions_take_turns_beyond_their_budget)
{
    enum { FUNCTIONS = 30 };
    uint64_t peak = 0;
    for (int i = 0; i < FUNCTIONS; i++) {
        post(ENDPOINT(.function_arn = "f"), "long");
    }
    for (int i = 0; i < FUNCTIONS; i++) {
        while (w.posts[i].done == 0) {
            (void)uv_run(net_loop_uv(w.loop), UV_RUN_NOWAIT);
            peak = max_u64(peak, push_stats(w.push).response_bytes);
        }
        assert_int_equal(w.posts[i].result.outcome, PUSH_DELIVERED);
    }
    assert_in_range(peak, 0, 600000);
    assert_int_equal(push_stats(w.push).response_bytes, 0);
}

TEST_IN(begin, end, a_throttled_endpoint_gets_its_requests_no_faster)
{
    struct push_endpoint *endpoint = ENDPOINT(.per_second = 20);
    uint64_t began_ms = uv_now(net_loop_uv(w.loop));
    for (int i = 0; i < 4; i++) {
        post(endpoint, "200");
    }
    outcome(post(endpoint, "200"));
    assert_true(uv_now(net_loop_uv(w.loop)) - began_ms >= 190);
}

struct signed_envelope {
    struct push_signing signing;
    struct envelope envelope;
    EVP_PKEY *rsa;
};

static void on_signed(struct push_signing *signing, struct bytes signature)
{
    const struct signed_envelope *s = CONTAINER_OF(signing, struct signed_envelope, signing);
    struct buf text = {0};
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const EVP_MD *hash = s->envelope.signature_version == 2 ? EVP_sha256() : EVP_sha1();
    assert_int_equal(envelope_signed_text(&s->envelope, &text), STATUS_OK);
    assert_int_equal(EVP_DigestVerifyInit(context, NULL, hash, NULL, s->rsa), 1);
    assert_int_equal(
        EVP_DigestVerify(context, signature.data, signature.size, text.data, text.size), 1);
    EVP_MD_CTX_free(context);
    buf_release(&text);
    w.signatures++;
}

TEST_IN(begin, end, signatures_of_both_versions_verify_and_can_be_cancelled_at_any_time)
{
    EVP_PKEY *rsa = EVP_RSA_gen(2048);
    uint8_t *der = NULL;
    size_t size = (size_t)i2d_PrivateKey(rsa, &der);
    struct push_key *key;
    assert_int_equal(push_key_open(bytes_of(der, size / 2), &key), STATUS_INVALID);
    assert_int_equal(push_key_open(bytes_of(der, size), &key), STATUS_OK);
    static struct signed_envelope all[MANY];
    for (uint32_t i = 0; i < MANY; i++) {
        all[i] = (struct signed_envelope){.signing.on_signed = on_signed, .rsa = rsa};
        all[i].envelope = (struct envelope){.message_id = "id",
                                            .topic_arn = "t",
                                            .timestamp_ms = i,
                                            .signature_version = 1 + i % 2};
        assert_int_equal(push_sign(w.push, key, &all[i].envelope, &all[i].signing), STATUS_OK);
    }
    push_key_close(key);
    run_until(&w.signatures, 30);
    for (uint32_t i = 0; i < MANY; i++) {
        push_sign_cancel(&all[i].signing);
    }
    OPENSSL_free(der);
    EVP_PKEY_free(rsa);
}
