#include "lib/aws/sigv4.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <stdio.h>

#include "base/dev_cluster.h"
#include "base/hex.h"
#include "base/sha256.h"
#include "lib/aws/sigv4_private.h"

/* ---- limits and what must be there ---- */

static enum status refuse(struct api_error *error, struct arena *arena, const char *why)
{
    return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE, "%s", why);
}

static bool has_prefix(struct bytes text, const char *prefix)
{
    size_t size = strlen(prefix);
    return text.size >= size && memcmp(text.data, prefix, size) == 0;
}

#define NAME(text)                                \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }
static const struct bytes slot_names[SIGV4_SLOTS] = {
    [SIGV4_HOST] = NAME("host"),
    [SIGV4_AUTHORITY] = NAME(":authority"),
    [SIGV4_AUTHORIZATION] = NAME("authorization"),
    [SIGV4_CONTENT_LENGTH] = NAME("content-length"),
    [SIGV4_CONTENT_TYPE] = NAME("content-type"),
    [SIGV4_DATE] = NAME("date"),
    [SIGV4_AMZ_CONTENT_SHA256] = NAME("x-amz-content-sha256"),
    [SIGV4_AMZ_DATE] = NAME("x-amz-date"),
    [SIGV4_AMZ_SECURITY_TOKEN] = NAME("x-amz-security-token"),
    [SIGV4_AMZ_TARGET] = NAME("x-amz-target"),
    [SIGV4_CONTENT_ENCODING] = NAME("content-encoding"),
};
#undef NAME

/* Fills parts->known. */
static enum status check_limits(const struct sigv4_request *request, struct sigv4_parts *parts,
                                struct arena *arena, struct api_error *error)
{
    size_t block = 0, repeated = SIGV4_ONCE;
    memset((void *)parts->known, 0, sizeof(parts->known));
    for (uint32_t i = 0; i < request->header_count; i++) {
        const struct sigv4_header *header = &request->headers[i];
        block += header->name.size + header->value.size + 4;
        for (size_t slot = 0; slot < SIGV4_SLOTS; slot++) {
            if (bytes_equal(header->name, slot_names[slot])) {
                repeated = slot < repeated && parts->known[slot] != NULL ? slot : repeated;
                parts->known[slot] = header;
                break;
            }
        }
    }
    if (request->header_count > SIGV4_HEADERS_MAX || block > SIGV4_HEADER_BLOCK_MAX) {
        return refuse(error, arena, "The request has too many or too long headers.");
    }
    if (repeated < SIGV4_ONCE) {
        return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                             "The header '%.*s' occurs more than once.",
                             PRINT_BYTES(slot_names[repeated]));
    }
    return STATUS_OK;
}

static bool query_is_signed(struct bytes query)
{
    static const char name[] = "X-Amz-Algorithm";
    return query.size && memmem(query.data, query.size, name, sizeof name - 1) != NULL;
}

/* It needs no normalization. */
static bool is_plain_path(struct bytes path)
{
    bool plain = path.size > 0 && path.data[0] == '/';
    for (size_t i = 0; i < path.size && plain; i++) {
        uint8_t c = path.data[i];
        bool begins_segment = i > 0 && path.data[i - 1] == '/';
        plain = isalnum(c) || c == '-' || c == '_' || c == '%' ||
                ((c == '/' || c == '.') && !begins_segment);
    }
    return plain;
}

/* Where the credentials are: in one Authorization header, and nowhere else. */
static enum status check_place(const struct sigv4_request *request, const struct sigv4_parts *parts,
                               const struct sigv4_rules *rules, struct arena *arena,
                               struct api_error *error)
{
    const struct sigv4_header *authorization = parts->known[SIGV4_AUTHORIZATION];
    if (query_is_signed(request->query)) {
        return refuse(error, arena,
                      authorization
                          ? "Found both 'X-Amz-Algorithm' as a query-string param and "
                            "'Authorization' as HTTP header."
                          : "Signatures in the query string are not accepted: sign by the "
                            "Authorization header.");
    }
    if (!authorization || !authorization->value.size) {
        return api_error_set(error, arena, EXCEPTION_MISSING_AUTHENTICATION,
                             "Missing Authentication Token");
    }
    if (authorization->value.size > SIGV4_AUTHORIZATION_MAX) {
        return refuse(error, arena, "The Authorization header is too long.");
    }
    bool path_is_good = rules->any_path ? is_plain_path(request->path)
                                        : bytes_equal(request->path, bytes_of_string("/"));
    if (!path_is_good || (request->query.size && !rules->any_query)) {
        return refuse(error, arena, "The path of a request is / and it has no query.");
    }
    if (!rules->any_encoding && parts->known[SIGV4_CONTENT_ENCODING]) {
        return refuse(error, arena, "Content-Encoding is not accepted.");
    }
    return STATUS_OK;
}

static bool is_host(struct bytes name)
{
    return bytes_equal(name, slot_names[SIGV4_HOST]) ||
           bytes_equal(name, slot_names[SIGV4_AUTHORITY]);
}

/* The header that a signed name means: HTTP/2 has :authority where HTTP/1.1 has host, and clients
 * sign either. */
static const struct sigv4_header *signed_header(const struct sigv4_request *request,
                                                const struct sigv4_parts *parts, struct bytes name)
{
    for (uint32_t i = 0; i < request->header_count; i++) {
        if (bytes_equal(request->headers[i].name, name)) {
            return &request->headers[i];
        }
    }
    const struct sigv4_header *host = parts->known[SIGV4_HOST];
    return !is_host(name) ? NULL : host != NULL ? host : parts->known[SIGV4_AUTHORITY];
}

static bool is_signed(const struct sigv4_parts *parts, struct bytes name)
{
    for (uint32_t i = 0; i < parts->name_count; i++) {
        if (bytes_equal(parts->names[i], name)) {
            return true;
        }
    }
    return false;
}

static enum status not_signed(struct bytes name, struct arena *arena, struct api_error *error)
{
    return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                         "'%.*s' must be a 'SignedHeader' in the AWS Authorization.",
                         PRINT_BYTES(name));
}

/* What decides about the request is signed; what is signed is there. Fills parts->named. */
static enum status check_signed(const struct sigv4_request *request, struct sigv4_parts *parts,
                                struct arena *arena, struct api_error *error)
{
    bool any_host = false;
    for (uint32_t i = 0; i < parts->name_count; i++) {
        parts->named[i] = signed_header(request, parts, parts->names[i]);
        if (!parts->named[i]) {
            return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                                 "The signed header '%.*s' is missing.",
                                 PRINT_BYTES(parts->names[i]));
        }
        any_host = any_host || is_host(parts->names[i]);
    }
    if (!any_host) {
        return not_signed(bytes_of_string("Host"), arena, error);
    }
    const struct sigv4_header *host = parts->known[SIGV4_HOST];
    const struct sigv4_header *authority = parts->known[SIGV4_AUTHORITY];
    if (host && authority && !bytes_equal(host->value, authority->value)) {
        return refuse(error, arena, "'Host' and ':authority' differ.");
    }
    bool amz_date = parts->known[SIGV4_AMZ_DATE] != NULL;
    if (!amz_date && !is_signed(parts, bytes_of_string("date"))) {
        return not_signed(bytes_of_string("Date"), arena, error);
    }
    for (uint32_t i = 0; i < request->header_count; i++) {
        struct bytes name = request->headers[i].name;
        if (has_prefix(name, "x-amz-") && !is_signed(parts, name)) {
            return not_signed(name, arena, error);
        }
    }
    return STATUS_OK;
}

/* The hash that the client names, where it does, is that of what came. */
static enum status check_body(const struct sigv4_request *request, const struct sigv4_parts *parts,
                              struct arena *arena, struct api_error *error)
{
    const struct sigv4_header *named = parts->known[SIGV4_AMZ_CONTENT_SHA256];
    if (!named) {
        return STATUS_OK;
    }
    if (has_prefix(named->value, "UNSIGNED-") || has_prefix(named->value, "STREAMING-")) {
        return refuse(error, arena, "Unsigned and streamed payloads are not accepted.");
    }
    char ours[65];
    hex_write(request->body_hash, SHA256_BYTES, ours);
    return bytes_equal(named->value, bytes_of_string(ours))
               ? STATUS_OK
               : refuse(error, arena,
                        "The provided 'x-amz-content-sha256' header does not match what was "
                        "computed.");
}

/* ---- scope and time ---- */

/* What a text repeats of the request. */
static struct bytes short_form(struct bytes text)
{
    enum { SHOWN_MAX = 64 };
    return bytes_of(text.data, text.size < SHOWN_MAX ? text.size : SHOWN_MAX);
}

static enum status check_scope(const struct sigv4_parts *parts, const struct sigv4_time *when,
                               const struct sigv4_rules *rules, struct arena *arena,
                               struct api_error *error)
{
    if (!bytes_equal(parts->region, bytes_of_string(rules->region))) {
        struct bytes shown = short_form(parts->region);
        return api_error_set(
            error, arena, EXCEPTION_INVALID_SIGNATURE,
            "Credential should be scoped to a valid region, not '%.*s': the region "
            "here is '%s'.",
            PRINT_BYTES(shown), rules->region);
    }
    if (!bytes_equal(parts->service, bytes_of_string(rules->service))) {
        return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                             "Credential should be scoped to correct service: '%s'.",
                             rules->service);
    }
    if (!bytes_equal(parts->term, bytes_of_string("aws4_request"))) {
        struct bytes shown = short_form(parts->term);
        return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                             "Credential should be scoped with a valid terminator: "
                             "'aws4_request', not '%.*s'.",
                             PRINT_BYTES(shown));
    }
    if (parts->date.size != SIGV4_DATE_BYTES - 1 ||
        memcmp(parts->date.data, when->text, parts->date.size) != 0) {
        struct bytes shown = short_form(parts->date);
        return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                             "Date in Credential scope does not match YYYYMMDD from ISO-8601 "
                             "version of date from HTTP: '%.*s' != '%.8s', from '%s'.",
                             PRINT_BYTES(shown), when->text, when->text);
    }
    return STATUS_OK;
}

static enum status check_time(const struct sigv4_time *when, const struct sigv4_rules *rules,
                              struct arena *arena, struct api_error *error)
{
    uint64_t now = rules->now_ms;
    uint64_t skew = rules->skew_ms;
    uint64_t oldest = now > skew ? now - skew : 0;
    bool expired = when->unix_ms < oldest - oldest % 1000;
    if (!expired && when->unix_ms <= now + skew) {
        return STATUS_OK;
    }
    char edge_text[SIGV4_TIME_BYTES];
    char now_text[SIGV4_TIME_BYTES];
    sigv4_time_text(now, now_text);
    sigv4_time_text(expired ? oldest : now + skew, edge_text);
    return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                         expired ? "Signature expired: %s is now earlier than %s (%s - %u min.)"
                                 : "Signature not yet current: %s is still later than %s (%s + %u "
                                   "min.)",
                         when->text, edge_text, now_text, rules->skew_ms / 60000);
}

/* ---- the signature ---- */

/* Gathers short texts, because a call of the digest costs more than copying them. */
struct feed {
    struct sha256 digest;
    size_t size;
    uint8_t pending[512];
};

static inline void feed(struct feed *f, struct bytes text)
{
    if (text.size > sizeof(f->pending) - f->size) {
        sha256_add(&f->digest, bytes_of(f->pending, f->size));
        sha256_add(&f->digest, text);
        f->size = 0;
    } else if (text.size > 0) {
        memcpy(f->pending + f->size, text.data, text.size);
        f->size += text.size;
    }
}

/* Blanks around a value go, those within become one. */
static void feed_value(struct feed *f, struct bytes value)
{
    if (value.size > 0 && !memchr(value.data, ' ', value.size) &&
        !memchr(value.data, '\t', value.size)) {
        feed(f, value);
        return;
    }
    size_t at = 0;
    bool first = true;
    while (at < value.size) {
        size_t blanks = 0;
        while (at < value.size && (value.data[at] == ' ' || value.data[at] == '\t')) {
            at++;
            blanks++;
        }
        size_t end = at;
        while (end < value.size && value.data[end] != ' ' && value.data[end] != '\t') {
            end++;
        }
        if (end > at && blanks && !first) {
            feed(f, bytes_of_string(" "));
        }
        feed(f, bytes_of(value.data + at, end - at));
        first = false;
        at = end;
    }
}

/* name:value,value\n */
static void feed_header(struct feed *f, const struct sigv4_request *request, struct bytes name,
                        const struct sigv4_header *first)
{
    feed(f, name);
    feed(f, bytes_of_string(":"));
    feed_value(f, first->value);
    const struct sigv4_header *end = request->headers + request->header_count;
    for (const struct sigv4_header *other = first + 1; other < end; other++) {
        if (bytes_equal(other->name, name)) {
            feed(f, bytes_of_string(","));
            feed_value(f, other->value);
        }
    }
    feed(f, bytes_of_string("\n"));
}

/* SHA-256 of the canonical request: the bytes as they came. */
static void hash_request(const struct sigv4_request *request, const struct sigv4_parts *parts,
                         uint8_t out[SHA256_BYTES])
{
    struct feed f;
    f.digest = sha256_begin();
    f.size = 0;
    const struct bytes place[] = {request->method, request->path, request->query};
    for (size_t i = 0; i < sizeof(place) / sizeof(*place); i++) {
        feed(&f, place[i]);
        feed(&f, bytes_of_string("\n"));
    }
    for (uint32_t i = 0; i < parts->name_count; i++) {
        feed_header(&f, request, parts->names[i], parts->named[i]);
    }
    feed(&f, bytes_of_string("\n"));
    feed(&f, parts->parameters.signed_headers);
    char body[2 * SHA256_BYTES + 2] = "\n";
    hex_write(request->body_hash, SHA256_BYTES, body + 1);
    feed(&f, bytes_of(body, sizeof(body) - 1));
    sha256_add(&f.digest, bytes_of(f.pending, f.size));
    sha256_end(&f.digest, out);
}

static void sign(const struct sigv4_request *request, const struct sigv4_parts *parts,
                 const struct sigv4_time *when, const struct sigv4_rules *rules,
                 const uint8_t key[SIGV4_KEY_BYTES], uint8_t out[32])
{
    uint8_t hash[SHA256_BYTES];
    char hash_text[2 * SHA256_BYTES + 1];
    hash_request(request, parts, hash);
    hex_write(hash, sizeof(hash), hash_text);
    const struct bytes text[] = {bytes_of_string("AWS4-HMAC-SHA256\n"),
                                 bytes_of_string(when->text),
                                 bytes_of_string("\n"),
                                 bytes_of(when->text, SIGV4_DATE_BYTES - 1),
                                 bytes_of_string("/"),
                                 bytes_of_string(rules->region),
                                 bytes_of_string("/"),
                                 bytes_of_string(rules->service),
                                 bytes_of_string("/aws4_request\n"),
                                 bytes_of_string(hash_text)};
    sha256_mac(bytes_of(key, SIGV4_KEY_BYTES), text, sizeof(text) / sizeof(*text), out);
}

enum { ID_CHARACTERS = 20 }; /* of an access key, here and at AWS */

static enum status no_key(enum sigv4_key found, struct bytes id, struct arena *arena,
                          struct api_error *error)
{
    if (found == SIGV4_KEY_UNAVAILABLE) {
        return api_error_of_status(error, STATUS_UNAVAILABLE);
    }
    if (found == SIGV4_KEY_EXPIRED) {
        return api_error_set(error, arena, EXCEPTION_EXPIRED_TOKEN,
                             "The security token included in the request is expired");
    }
    if (found == SIGV4_KEY_OUTDATED) { /* the code on which clients fetch new credentials */
        return api_error_set(error, arena, EXCEPTION_EXPIRED_TOKEN,
                             "The security token included in the request was issued before the "
                             "cluster had this service. Assume the role again after all "
                             "controllers are upgraded.");
    }
    return api_error_set(
        error, arena, EXCEPTION_UNRECOGNIZED_CLIENT,
        "The security token included in the request is invalid.%s",
        id.size == ID_CHARACTERS
            ? ""
            : " Only weir dev accepts a test key. Create a key for this cluster: weirctl key create NAME --allow put:STREAM --export");
}

static struct sigv4_result claimed_caller(const struct sigv4_parts *parts,
                                          const struct sigv4_time *when,
                                          const struct sigv4_rules *rules)
{
    struct sigv4_result result = {.signed_ms = when->unix_ms};
    memcpy(result.access_key, parts->access_key.data, parts->access_key.size);
    memcpy(result.signature, parts->signature_bytes, sizeof(result.signature));
    const struct sigv4_header *token = parts->known[SIGV4_AMZ_SECURITY_TOKEN];
    result.token = token ? token->value : bytes_of(NULL, 0);
    memcpy(result.region, rules->region, strnlen(rules->region, SIGV4_REGION_MAX));
    return result;
}

static enum status check_signature(const struct sigv4_request *request,
                                   const struct sigv4_parts *parts, const struct sigv4_time *when,
                                   const struct sigv4_rules *rules, struct arena *arena,
                                   struct sigv4_result *out, struct api_error *error)
{
    struct sigv4_result result = claimed_caller(parts, when, rules);
    char date[SIGV4_DATE_BYTES] = {0};
    memcpy(date, when->text, sizeof date - 1);
    uint8_t key[SIGV4_KEY_BYTES] = {0};
    enum sigv4_key found =
        rules->lookup(result.access_key, date, result.token, key, result.principal, rules->data);
    /* An unknown key takes the same time: its HMAC is made too, with whatever `key` holds. */
    uint8_t ours[32];
    sign(request, parts, when, rules, key, ours);
    OPENSSL_cleanse(key, sizeof key);
    bool same = CRYPTO_memcmp(ours, parts->signature_bytes, sizeof ours) == 0;
    if (found != SIGV4_KEY_FOUND) {
        return no_key(found, parts->access_key, arena, error);
    }
    if (!same) {
        return refuse(error, arena, SIGV4_MISMATCH);
    }
    *out = result;
    return STATUS_OK;
}

static enum status order_query(struct sigv4_request *request, struct arena *arena,
                               struct api_error *error)
{
    enum status status = sigv4_query(request->query, arena, &request->query);
    if (status == STATUS_NO_MEMORY) {
        return api_error_of_status(error, status);
    }
    return status == STATUS_OK ? status
                               : refuse(error, arena, "The query is no form, or has a name twice.");
}

/* ---- development clusters ---- */

static bool is_region_name(struct bytes text)
{
    bool good = text.size > 0 && text.size <= SIGV4_REGION_MAX;
    for (size_t i = 0; good && i < text.size; i++) {
        good = islower(text.data[i]) || isdigit(text.data[i]) || text.data[i] == '-';
    }
    return good;
}

/* The form of our permanent and temporary access keys. */
static bool is_our_key(struct bytes id)
{
    return id.size == ID_CHARACTERS && (has_prefix(id, "WEIR") || has_prefix(id, "WEIT"));
}

static enum status accept_unverified(const struct sigv4_parts *parts, const struct sigv4_time *when,
                                     const struct sigv4_rules *rules, struct arena *arena,
                                     struct sigv4_result *out, struct api_error *error)
{
    if (!bytes_equal(parts->service, bytes_of_string(rules->service))) {
        return api_error_set(error, arena, EXCEPTION_UNKNOWN_OPERATION,
                             "Weir does not implement the service '%.*s'.",
                             PRINT_BYTES(short_form(parts->service)));
    }
    struct sigv4_result result = claimed_caller(parts, when, rules);
    if (is_region_name(parts->region)) {
        (void)snprintf(result.region, sizeof(result.region), "%.*s", PRINT_BYTES(parts->region));
    }
    if (is_our_key(parts->access_key)) {
        char today[SIGV4_DATE_BYTES];
        uint8_t key[SIGV4_KEY_BYTES];
        sigv4_date(rules->now_ms, today);
        enum sigv4_key found = rules->lookup(result.access_key, today, result.token, key,
                                             result.principal, rules->data);
        OPENSSL_cleanse(key, sizeof key);
        if (found != SIGV4_KEY_FOUND) {
            return no_key(found, parts->access_key, arena, error);
        }
    } else {
        result.is_foreign = true;
        result.token = bytes_of(NULL, 0);
        memcpy(result.principal, DEV_USER, sizeof(DEV_USER));
    }
    *out = result;
    return STATUS_OK;
}

/* ---- all checks, in order ---- */

enum status sigv4_check_parts(const struct sigv4_request *request, const struct sigv4_parts *parts,
                              const struct sigv4_time *when, const struct sigv4_rules *rules,
                              struct arena *arena, struct sigv4_result *out,
                              struct api_error *error)
{
    if (rules->is_dev) {
        return accept_unverified(parts, when, rules, arena, out, error);
    }
    enum status status = check_scope(parts, when, rules, arena, error);
    return status == STATUS_OK ? check_signature(request, parts, when, rules, arena, out, error)
                               : status;
}

enum status sigv4_verify(const struct sigv4_request *request, const struct sigv4_rules *rules,
                         struct arena *arena, struct sigv4_result *out, struct api_error *error)
{
    struct sigv4_parts parts;
    struct sigv4_time when;
    enum status status = check_limits(request, &parts, arena, error);
    if (status == STATUS_OK) {
        status = check_place(request, &parts, rules, arena, error);
    }
    if (status == STATUS_OK) {
        status = sigv4_parse(&parts, arena, &when, error);
    }
    if (status == STATUS_OK && rules->is_dev) {
        return accept_unverified(&parts, &when, rules, arena, out, error);
    }
    if (status == STATUS_OK) {
        status = check_signed(request, &parts, arena, error);
    }
    if (status == STATUS_OK) {
        status = check_time(&when, rules, arena, error);
    }
    if (status == STATUS_OK) {
        status = check_scope(&parts, &when, rules, arena, error);
    }
    if (status == STATUS_OK) {
        status = check_body(request, &parts, arena, error);
    }
    struct sigv4_request canonical = *request;
    if (status == STATUS_OK && request->query.size > 0) {
        status = order_query(&canonical, arena, error);
    }
    if (status == STATUS_OK) {
        status = check_signature(&canonical, &parts, &when, rules, arena, out, error);
    }
    return status;
}
