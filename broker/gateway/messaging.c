#include "broker/gateway/messaging.h"

#include <ctype.h>

#include "base/sha256.h"
#include "broker/gateway/dev.h"
#include "broker/queue/catalog/catalog.h"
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

enum status messaging_decode(struct gateway_request *r, const struct shape *shape,
                             size_t fields_max, struct api_error *error)
{
    bool is_form = r->protocol == AWS_QUERY;
    struct bytes body = r->http->body;
    if (body.size == 0) {
        body = is_form ? r->http->query : bytes_of_string("{}");
    }
    return is_form && form_count(body) > fields_max
               ? api_error_set(error, &r->arena, EXCEPTION_SERIALIZATION,
                               "A request has at most %zu parameters.", fields_max)
               : body_decode(r->protocol, shape, body, true, &r->arena, &r->input, error);
}

bool messaging_catalog_is_current(struct gateway_request *r, bool is_missing, bool is_new,
                                  const char *what)
{
    if (r->catalog == CATALOG_UNASKED && (is_missing || !catalog_is_loaded(r->options->catalog))) {
        gateway_sync_catalog(r);
        return false;
    }
    /* A controller that cannot create one yet explains that itself. */
    if (r->catalog == CATALOG_UNCONFIRMED && !is_new) {
        struct bytes text =
            arena_format(&r->arena, "No controller has confirmed which %s exist.", what);
        gateway_fail(r, STATUS_UNAVAILABLE, (const char *)text.data);
        return false;
    }
    return true;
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
    return gateway_is_dev(r->gateway) ? NULL : r->caller.region;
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
