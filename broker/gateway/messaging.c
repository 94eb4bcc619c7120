#include "broker/gateway/messaging.h"

#include <ctype.h>

#include "base/dev_cluster.h"
#include "base/sha256.h"
#include "lib/aws/body.h"
#include "lib/aws/message_names.h"
#include "lib/aws/tree.h"
#include "proto/wire/call_token.h"

enum { DIGITS_MAX = 9 };

char *messaging_text(struct gateway_request *r, struct bytes text)
{
    uint8_t *copy = text.size == 0 ? NULL : arena_take_bytes(&r->arena, text.size + 1);
    if (copy == NULL) {
        return (char *)(uintptr_t)protobuf_c_empty_string;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    for (size_t at = 0; (at += strlen((char *)copy + at)) < text.size;) {
        copy[at] = 1;
    }
    return (char *)copy;
}

bool messaging_number(struct bytes text, uint32_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (i == DIGITS_MAX || !isdigit(text.data[i])) {
            return false;
        }
        *out = *out * 10 + (uint32_t)(text.data[i] - '0');
    }
    return text.size > 0;
}

char *messaging_document(struct gateway_request *r, struct bytes text)
{
    char *json = messaging_text(r, text);
    const struct value *tree;
    if (text.size > 0 && tree_read(&r->arena, bytes_of_string(json), &tree) != STATUS_OK) {
        return NULL;
    }
    size_t size = 0;
    bool is_in_string = false;
    for (const char *at = json; *at != '\0'; at++) {
        is_in_string = is_in_string != (*at == '"');
        if (*at == '\\') {
            json[size++] = *at++;
        }
        if (is_in_string || !isspace((unsigned char)*at)) {
            json[size++] = *at;
        }
    }
    if (size > 0) {
        json[size] = '\0';
    }
    return json;
}

bool messaging_decode(struct gateway_request *r, const struct shape *shape, size_t fields_max,
                      struct api_error *error)
{
    bool is_form = r->protocol == AWS_QUERY;
    struct bytes body = r->http->body;
    if (body.size == 0) {
        body = is_form ? r->http->query : bytes_of_string("{}");
    }
    enum status status =
        is_form && form_count(body) > fields_max
            ? api_error_set(error, &r->arena, EXCEPTION_SERIALIZATION,
                            "A request has at most %zu parameters.", fields_max)
            : body_decode(r->protocol, shape, body, true, &r->arena, &r->input, error);
    return status == STATUS_OK;
}

char *messaging_base_url(struct gateway_request *r)
{
    const char *base = r->options->sqs_url_base;
    if (base != NULL && base[0] != '\0') {
        size_t size = strlen(base);
        return messaging_text(r, bytes_of(base, base[size - 1] == '/' ? size - 1 : size));
    }
    struct bytes host = gateway_header(r, "host");
    host = host.size > 0 ? host : gateway_header(r, ":authority");
    if (!sqs_is_host(host)) {
        return NULL;
    }
    return messaging_text(r, arena_format(&r->arena, "%s://%.*s", r->http->tls ? "https" : "http",
                                          PRINT_BYTES(host)));
}

const char *messaging_region(const struct gateway_request *r)
{
    return is_dev_cluster(route_cluster(r->options->route)) ? NULL : r->caller.region;
}

ProtobufCBinaryData messaging_token(struct gateway_request *r, bool with_attempt)
{
    const struct invocation invocation = gateway_put_invocation(r);
    uint8_t *token = invocation.id.size == 0 ? NULL : arena_take_bytes(&r->arena, CALL_TOKEN_BYTES);
    if (token == NULL) {
        return (ProtobufCBinaryData){0};
    }
    uint8_t digest[SHA256_BYTES];
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(r->body_hash, sizeof(r->body_hash)));
    sha256_add(&hash, bytes_of(r->caller.access_key, strlen(r->caller.access_key) + 1));
    sha256_add(&hash, invocation.id);
    sha256_add(&hash, r->http->query);
    sha256_end(&hash, digest);
    memcpy(token, digest, CALL_TOKEN_BYTES);
    if (with_attempt) {
        const struct call_attempt attempt = {invocation.attempt, r->caller.signed_ms / 1000,
                                             r->caller.signature};
        call_token_make(digest, &attempt, token);
    }
    return (ProtobufCBinaryData){.len = CALL_TOKEN_BYTES, .data = token};
}

const char *messaging_key_denial(struct gateway_request *r, const char *action,
                                 const struct route_stream *stream, const char *arn,
                                 const char *key)
{
    char key_arn[RIGHTS_ARN_BYTES] = "", text[RIGHTS_TEXT_BYTES];
    struct rights_request request = gateway_rights_request(r, action, key_arn);
    if (!rights_key_arn(stream->attributes, request.account, request.region, key_arn)) {
        return NULL;
    }
    request.via_stream = arn;
    request.via_key = key;
    const struct iam_decision decision = rights_decide(r->options->rights, &request);
    if (decision.is_allowed) {
        return NULL;
    }
    rights_refusal(&request, &decision, text);
    return messaging_text(r, bytes_of_string(text));
}
