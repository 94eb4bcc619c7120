#include <stdio.h>

#include "base/date.h"
#include "base/hex.h"
#include "lib/aws/api_time.h"
#include "lib/aws/sigv4_private.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

/* ---- time ---- */

void sigv4_time_text(uint64_t unix_ms, char out[SIGV4_TIME_BYTES])
{
    date_write(out, SIGV4_TIME_BYTES, DATE_ISO_BASIC, unix_ms);
}

void sigv4_date(uint64_t unix_ms, char out[SIGV4_DATE_BYTES])
{
    date_write(out, SIGV4_DATE_BYTES, "%Y%m%d", unix_ms);
}

/* `count` digits at `at`; false when one is none. */
static bool digits(const uint8_t *at, size_t count, int *out)
{
    int number = 0;
    for (size_t i = 0; i < count; i++) {
        if (at[i] < '0' || at[i] > '9') {
            return false;
        }
        number = number * 10 + (at[i] - '0');
    }
    *out = number;
    return true;
}

/* 20150830T123600Z */
static bool parse_basic(struct bytes text, uint64_t *out)
{
    struct moment m;
    const uint8_t *at = text.data;
    return text.size == SIGV4_TIME_BYTES - 1 && at[8] == 'T' && at[15] == 'Z' &&
           digits(at, 4, &m.year) && digits(at + 4, 2, &m.month) && digits(at + 6, 2, &m.day) &&
           digits(at + 9, 2, &m.hour) && digits(at + 11, 2, &m.minute) &&
           digits(at + 13, 2, &m.second) && moment_unix_ms(&m, out);
}

/* " GMT" by RFC 9110; Python's libraries for mail, and so botocore, write " -0000". */
static bool is_utc(const uint8_t *at, size_t size)
{
    static const char *const names[] = {" GMT", " UTC", " -0000", " +0000"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (size == strlen(names[i]) && memcmp(at, names[i], size) == 0) {
            return true;
        }
    }
    return false;
}

/* Sun, 30 Aug 2015 12:36:00 GMT: the form of RFC 9110 that is not obsolete. */
static bool parse_http_date(struct bytes text, uint64_t *out)
{
    struct moment m = {0};
    const uint8_t *at = text.data;
    if (text.size < 25 || !is_utc(at + 25, text.size - 25) || memcmp(at + 3, ", ", 2) != 0 ||
        at[7] != ' ' || at[11] != ' ' || at[16] != ' ' || at[19] != ':' || at[22] != ':') {
        return false;
    }
    for (int i = 0; i < 12; i++) {
        if (memcmp(at + 8, date_month_names[i], 3) == 0) {
            m.month = i + 1;
        }
    }
    return digits(at + 5, 2, &m.day) && digits(at + 12, 4, &m.year) &&
           digits(at + 17, 2, &m.hour) && digits(at + 20, 2, &m.minute) &&
           digits(at + 23, 2, &m.second) && moment_unix_ms(&m, out);
}

static enum status parse_time(const struct sigv4_header *header, struct arena *arena,
                              struct sigv4_time *out, struct api_error *error)
{
    uint64_t unix_ms;
    bool amz = bytes_equal(header->name, bytes_of_string("x-amz-date"));
    if (parse_basic(header->value, &unix_ms)) {
        *out = (struct sigv4_time){.unix_ms = unix_ms};
        memcpy(out->text, header->value.data, SIGV4_TIME_BYTES - 1);
        return STATUS_OK;
    }
    if (amz || !parse_http_date(header->value, &unix_ms)) {
        struct bytes shown =
            bytes_of(header->value.data, header->value.size < 64 ? header->value.size : 64);
        return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE,
                             "Date must be in ISO-8601 'basic format'. Got '%.*s'.",
                             PRINT_BYTES(shown));
    }
    out->unix_ms = unix_ms;
    sigv4_time_text(unix_ms, out->text);
    return STATUS_OK;
}

/* ---- the header ---- */

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static struct bytes trimmed(struct bytes text)
{
    while (text.size && is_blank(text.data[0])) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size && is_blank(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* What stands before the first `byte`; *rest is what stands behind it, {NULL, 0} without one. */
static struct bytes split(struct bytes text, uint8_t byte, struct bytes *rest)
{
    const uint8_t *found = text.size ? memchr(text.data, byte, text.size) : NULL;
    if (!found) {
        *rest = bytes_of(NULL, 0);
        return text;
    }
    size_t size = (size_t)(found - text.data);
    *rest = bytes_of(found + 1, text.size - size - 1);
    return bytes_of(text.data, size);
}

/* "Credential=..., SignedHeaders=..., Signature=..." with or without blanks. False: something is
 * there twice. What is not known is passed over. */
static bool read_parameters(struct bytes text, struct sigv4_parameters *out)
{
    *out = (struct sigv4_parameters){0};
    while (text.size) {
        struct bytes value;
        struct bytes name = trimmed(split(split(text, ',', &text), '=', &value));
        struct bytes *to = bytes_equal(name, bytes_of_string("Credential")) ? &out->credential
                           : bytes_equal(name, bytes_of_string("SignedHeaders"))
                               ? &out->signed_headers
                           : bytes_equal(name, bytes_of_string("Signature")) ? &out->signature
                                                                             : NULL;
        if (to != NULL && to->size) {
            return false;
        }
        if (to != NULL) {
            *to = trimmed(value);
        }
    }
    return true;
}

static enum status missing_parts(const struct sigv4_parameters *parts, bool has_date,
                                 struct arena *arena, struct api_error *error)
{
    return api_error_set(
        error, arena, EXCEPTION_INCOMPLETE_SIGNATURE, "%s%s%s%s",
        parts->credential.size ? "" : "Authorization header requires 'Credential' parameter. ",
        parts->signature.size ? "" : "Authorization header requires 'Signature' parameter. ",
        parts->signed_headers.size ? ""
                                   : "Authorization header requires 'SignedHeaders' parameter. ",
        has_date ? ""
                 : "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' "
                   "header.");
}

static enum status read_credential(struct sigv4_parts *parts, struct arena *arena,
                                   struct api_error *error)
{
    struct bytes *const elements[] = {&parts->access_key, &parts->date, &parts->region,
                                      &parts->service, &parts->term};
    enum { ELEMENTS = sizeof elements / sizeof *elements };
    struct bytes rest = parts->parameters.credential;
    size_t count = 0;
    for (; count < ELEMENTS && rest.data; count++) {
        *elements[count] = split(rest, '/', &rest);
    }
    if (count != ELEMENTS || rest.data || !parts->access_key.size ||
        parts->access_key.size > SIGV4_ACCESS_KEY_MAX ||
        memchr(parts->access_key.data, 0, parts->access_key.size)) {
        struct bytes shown = bytes_of(
            parts->parameters.credential.data,
            parts->parameters.credential.size < 256 ? parts->parameters.credential.size : 256);
        return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE,
                             "Credential must have exactly 5 slash-delimited elements, e.g. "
                             "keyid/date/region/service/term, got '%.*s'",
                             PRINT_BYTES(shown));
    }
    return STATUS_OK;
}

/* Of "KEY/DATE/REGION/SERVICE/aws4_request", from 0 on. */
static struct bytes credential_part(struct bytes authorization, int index)
{
    struct sigv4_parameters parts;
    struct bytes rest;
    (void)split(authorization, ' ', &rest);
    if (!read_parameters(rest, &parts)) {
        return (struct bytes){0};
    }
    struct bytes scope = parts.credential, part = {0};
    for (int i = 0; i <= index; i++) {
        part = split(scope, '/', &scope);
    }
    return part;
}

struct bytes sigv4_service(struct bytes authorization)
{
    return credential_part(authorization, 3);
}

struct bytes sigv4_access_key(struct bytes authorization)
{
    return credential_part(authorization, 0);
}

static int compare(struct bytes a, struct bytes b)
{
    int order = memcmp(a.data, b.data, a.size < b.size ? a.size : b.size);
    return order ? order : (a.size > b.size) - (a.size < b.size);
}

/* Lower case, in order, none twice. */
static enum status read_signed_headers(struct sigv4_parts *parts, struct arena *arena,
                                       struct api_error *error)
{
    struct bytes rest = parts->parameters.signed_headers;
    bool good = true;
    parts->name_count = 0;
    while (good && rest.data) {
        struct bytes name = split(rest, ';', &rest);
        good = name.size > 0 && parts->name_count < SIGV4_SIGNED_MAX;
        for (size_t i = 0; good && i < name.size; i++) {
            uint8_t c = name.data[i];
            good = c > 'Z' ? c < 0x7f : c > ' ' && c < 'A';
        }
        if (good && parts->name_count) {
            good = compare(parts->names[parts->name_count - 1], name) < 0;
        }
        if (good) {
            parts->names[parts->name_count++] = name;
        }
    }
    return good ? STATUS_OK
                : api_error_set(error, arena, EXCEPTION_INVALID_SIGNATURE,
                                "SignedHeaders must be at most %d names in lower case, in order "
                                "and each once.",
                                SIGV4_SIGNED_MAX);
}

/* What is not 64 lower-case digits is a signature too, of nothing: it stays zero and will not
 * match. */
static void read_signature(struct sigv4_parts *parts)
{
    uint8_t out[SIGV4_SIGNATURE_BYTES], lower_case = 0x20; /* the bit is also set in 0 to 9 */
    const struct bytes signature = parts->parameters.signature;
    memset(parts->signature_bytes, 0, sizeof out);
    if (signature.size != 2 * sizeof out) {
        return;
    }
    for (size_t i = 0; i < 2 * sizeof out; i++) {
        lower_case &= signature.data[i];
    }
    if (lower_case != 0 && hex_read(signature.data, sizeof out, out)) {
        memcpy(parts->signature_bytes, out, sizeof out);
    }
}

/* Behind the algorithm's name. */
static enum status read_algorithm(struct bytes authorization, struct arena *arena,
                                  struct bytes *out_rest, struct api_error *error)
{
    struct bytes rest;
    struct bytes algorithm = split(authorization, ' ', &rest);
    if (!bytes_equal(algorithm, bytes_of_string(ALGORITHM))) {
        struct bytes shown = bytes_of(algorithm.data, algorithm.size < 64 ? algorithm.size : 64);
        return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE,
                             "Unsupported AWS 'algorithm': '%.*s', only " ALGORITHM " is known.",
                             PRINT_BYTES(shown));
    }
    *out_rest = rest;
    return STATUS_OK;
}

enum status sigv4_parse(struct sigv4_parts *parts, struct arena *arena, struct sigv4_time *out_time,
                        struct api_error *error)
{
    struct bytes rest = {0};
    enum status status =
        read_algorithm(parts->known[SIGV4_AUTHORIZATION]->value, arena, &rest, error);
    if (status != STATUS_OK) {
        return status;
    }
    const struct sigv4_header *date = parts->known[SIGV4_AMZ_DATE];
    if (!date) {
        date = parts->known[SIGV4_DATE];
    }
    struct sigv4_parameters *given = &parts->parameters;
    if (!read_parameters(rest, given)) {
        return api_error_set(error, arena, EXCEPTION_INCOMPLETE_SIGNATURE,
                             "Authorization header has a parameter twice.");
    }
    if (!given->credential.size || !given->signature.size || !given->signed_headers.size || !date) {
        return missing_parts(given, date != NULL, arena, error);
    }
    status = parse_time(date, arena, out_time, error);
    if (status == STATUS_OK) {
        status = read_credential(parts, arena, error);
    }
    if (status == STATUS_OK) {
        status = read_signed_headers(parts, arena, error);
    }
    if (status == STATUS_OK) {
        read_signature(parts);
    }
    return status;
}
