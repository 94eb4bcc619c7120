/* A signature in the query of a URL. Its parameters become the parts that headers otherwise give. */
#include "base/sha256.h"
#include "lib/aws/protocol.h"
#include "lib/aws/sigv4_private.h"

#define SCHEME "https://"

enum { URL_MAX = 32 * 1024, FIELDS_MAX = 32 };

struct url {
    struct bytes host, query;
};

static enum status refuse(struct api_error *error, struct arena *arena, const char *why)
{
    return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE, "%s", why);
}

/* "https://HOST/?QUERY", with or without that slash. */
static bool split_url(struct bytes text, struct url *out)
{
    size_t start = strlen(SCHEME);
    bool is_https = text.size > start && memcmp(text.data, SCHEME, start) == 0;
    const uint8_t *mark = is_https ? memchr(text.data, '?', text.size) : NULL;
    if (mark == NULL || text.size > URL_MAX || memchr(text.data, 0, text.size) != NULL) {
        return false;
    }
    size_t end = (size_t)(mark - text.data);
    out->query = bytes_of(mark + 1, text.size - end - 1);
    out->host = bytes_of(text.data + start, end - start - (end > start && mark[-1] == '/'));
    return out->host.size > 0 && memchr(out->host.data, '/', out->host.size) == NULL &&
           form_count(out->query) <= FIELDS_MAX;
}

static bool begins_with(struct bytes text, const char *start)
{
    return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

/* Without the signature, and without the User-Agent that signers append afterwards. */
static enum status signed_query(struct bytes query, struct arena *arena, struct bytes *out)
{
    struct bytes all;
    enum status status = sigv4_query(query, arena, &all);
    uint8_t *kept = status == STATUS_OK ? arena_take_bytes(arena, all.size + 1) : NULL;
    if (kept == NULL) {
        return status == STATUS_OK ? STATUS_NO_MEMORY : status;
    }
    size_t size = 0;
    for (size_t at = 0; at < all.size;) {
        const uint8_t *end = memchr(all.data + at, '&', all.size - at);
        const struct bytes field =
            bytes_of(all.data + at, end == NULL ? all.size - at : (size_t)(end - all.data) - at);
        if (!begins_with(field, "X-Amz-Signature=") && !begins_with(field, "User-Agent=")) {
            memcpy(kept + size, field.data, field.size);
            kept[size + field.size] = '&';
            size += field.size + 1;
        }
        at += field.size + 1;
    }
    *out = bytes_of(kept, size - (size > 0));
    return STATUS_OK;
}

/* 0: it is no number from 1 to SIGV4_PRESIGNED_SECONDS_MAX. */
static uint32_t read_seconds(struct bytes text)
{
    uint32_t seconds = 0;
    for (size_t i = 0; i < text.size; i++) {
        seconds = seconds * 10 + (uint32_t)(text.data[i] - '0');
        if (text.data[i] < '0' || text.data[i] > '9' || seconds > SIGV4_PRESIGNED_SECONDS_MAX) {
            return 0;
        }
    }
    return seconds;
}

static struct bytes field(const struct form *form, const char *name)
{
    struct bytes value = form_get(form, name);
    return value.size == 0 ? bytes_of_string("") : value;
}

static enum status check_life(const struct sigv4_time *when, uint64_t expires_ms,
                              const struct sigv4_rules *rules, struct arena *arena,
                              struct api_error *error)
{
    char now[SIGV4_TIME_BYTES], end[SIGV4_TIME_BYTES];
    sigv4_time_text(rules->now_ms, now);
    sigv4_time_text(expires_ms, end);
    if (expires_ms <= rules->now_ms) {
        return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                             "Signature expired: it was valid until %s, and it is now %s.", end,
                             now);
    }
    if (when->unix_ms > rules->now_ms + rules->skew_ms) {
        return api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                             "Signature not yet current: it is of %s, and it is now %s.",
                             when->text, now);
    }
    return STATUS_OK;
}

static enum status verify(const struct sigv4_request *request, const struct form *form,
                          const struct sigv4_rules *rules, struct arena *arena,
                          struct sigv4_presigned *out, struct api_error *error)
{
    const struct sigv4_header authorization = {
        .value = arena_format(arena, "%.*s Credential=%.*s, SignedHeaders=host, Signature=%.*s",
                              PRINT_BYTES(field(form, "X-Amz-Algorithm")),
                              PRINT_BYTES(field(form, "X-Amz-Credential")),
                              PRINT_BYTES(field(form, "X-Amz-Signature")))};
    const struct sigv4_header date = {bytes_of_string("x-amz-date"), field(form, "X-Amz-Date")};
    const struct sigv4_header token = {.value = field(form, "X-Amz-Security-Token")};
    struct sigv4_parts parts = {
        .known = {[SIGV4_AUTHORIZATION] = &authorization,
                  [SIGV4_AMZ_DATE] = &date,
                  [SIGV4_AMZ_SECURITY_TOKEN] = token.value.size > 0 ? &token : NULL},
        .named = {request->headers}};
    if (arena->failed) {
        return api_error_of_status(error, STATUS_NO_MEMORY);
    }
    out->claimed_key = sigv4_access_key(authorization.value);
    uint32_t seconds = read_seconds(field(form, "X-Amz-Expires"));
    if (seconds == 0) {
        return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE,
                             "X-Amz-Expires must be from 1 to %d seconds.",
                             SIGV4_PRESIGNED_SECONDS_MAX);
    }
    if (!bytes_equal(field(form, "X-Amz-SignedHeaders"), request->headers->name)) {
        return refuse(error, arena, "X-Amz-SignedHeaders must be 'host'.");
    }
    struct sigv4_time when;
    enum status status = sigv4_parse(&parts, arena, &when, error);
    if (status == STATUS_OK && !rules->is_dev) {
        out->expires_ms = when.unix_ms + (uint64_t)seconds * 1000;
        status = check_life(&when, out->expires_ms, rules, arena, error);
    }
    if (status == STATUS_OK) {
        status = sigv4_check_parts(request, &parts, &when, rules, arena, &out->caller, error);
    }
    out->is_mismatch =
        status == STATUS_INVALID && (error->exception == EXCEPTION_UNRECOGNIZED_CLIENT ||
                                     bytes_equal(error->text, bytes_of_string(SIGV4_MISMATCH)));
    return status;
}

enum status sigv4_verify_presigned(struct bytes text, const char *action,
                                   const struct sigv4_rules *rules, struct arena *arena,
                                   struct sigv4_presigned *out, struct api_error *error)
{
    struct url url;
    struct form form;
    *out = (struct sigv4_presigned){0};
    if (!split_url(text, &url)) {
        return refuse(error, arena, "The token is not a presigned URL.");
    }
    const struct sigv4_header host = {bytes_of_string("host"), url.host};
    struct sigv4_request request = {.method = bytes_of_string("GET"),
                                    .path = bytes_of_string("/"),
                                    .headers = &host,
                                    .header_count = 1};
    sha256_of(bytes_of_string(""), request.body_hash);
    enum status status = form_parse(url.query, arena, &form);
    status = status == STATUS_OK ? signed_query(url.query, arena, &request.query) : status;
    if (status != STATUS_OK) {
        return status == STATUS_NO_MEMORY
                   ? api_error_of_status(error, status)
                   : refuse(error, arena, "The query is no form, or has a name twice.");
    }
    if (!bytes_equal(field(&form, "Action"), bytes_of_string(action))) {
        return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE,
                             "The URL must have Action=%s.", action);
    }
    return verify(&request, &form, rules, arena, out, error);
}
