#include "lib/delivery/name/prefix.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/rng.h"
#include "lib/delivery/name/pattern.h"
#include "lib/delivery/name/prefix_search.h"

#define DEFAULT_PATTERN "yyyy/MM/dd/HH/"

enum { RANDOM_CHARACTERS = 11, READING_STEPS_MAX = 100000 };

enum kind { TEXT, TIMESTAMP, RANDOM_STRING, ERROR_TYPE, PARTITION_KEY };

struct part {
    enum kind kind;
    struct bytes value; /* the text, the pattern, the key */
};

static bool is_text(struct bytes bytes, const char *text)
{
    return bytes_equal(bytes, bytes_of_string(text));
}

/* What stands between the braces. */
static enum status parse_expression(struct bytes all, struct part *out, struct error *error)
{
    const uint8_t *colon = memchr(all.data, ':', all.size);
    struct bytes space = colon == NULL ? all : bytes_of(all.data, (size_t)(colon - all.data));
    struct bytes value =
        colon == NULL ? bytes_of(NULL, 0) : bytes_of(colon + 1, all.size - space.size - 1);
    out->value = value;
    if (is_text(space, "timestamp")) {
        out->kind = TIMESTAMP;
        return value.size == 0 ? error_set(error, STATUS_INVALID, "!{timestamp:} needs a pattern")
                               : time_pattern_check_java(value, error);
    }
    if (is_text(space, "firehose") && is_text(value, "random-string")) {
        out->kind = RANDOM_STRING;
        return STATUS_OK;
    }
    if (is_text(space, "firehose") && is_text(value, "error-output-type")) {
        out->kind = ERROR_TYPE;
        return STATUS_OK;
    }
    if ((is_text(space, "partitionKeyFromQuery") || is_text(space, "partitionKeyFromLambda")) &&
        value.size > 0) {
        out->kind = PARTITION_KEY;
        return STATUS_OK;
    }
    return error_set(
        error, STATUS_INVALID,
        "The prefix has an unknown expression: !{%.*s}. Use one of timestamp:PATTERN, firehose:random-string, firehose:error-output-type, partitionKeyFromQuery:KEY and partitionKeyFromLambda:KEY",
        (int)(all.size > 60 ? 60 : all.size), (const char *)all.data);
}

/* The next part of a prefix that is not at its end. */
static enum status next_part(const char **at, struct part *out, struct error *error)
{
    const char *begin = strstr(*at, "!{");
    if (begin != *at) {
        size_t length = begin == NULL ? strlen(*at) : (size_t)(begin - *at);
        *out = (struct part){.kind = TEXT, .value = bytes_of(*at, length)};
        *at += length;
        return STATUS_OK;
    }
    const char *end = strchr(begin, '}');
    if (end == NULL) {
        return error_set(error, STATUS_INVALID, "The prefix has an unterminated expression: %s",
                         begin);
    }
    *at = end + 1;
    return parse_expression(bytes_of(begin + 2, (size_t)(end - begin - 2)), out, error);
}

static size_t count_of(const char *prefix, enum kind kind)
{
    size_t count = 0;
    struct part part = {0};
    while (*prefix != '\0' && next_part(&prefix, &part, NULL) == STATUS_OK) {
        count += part.kind == kind;
    }
    return count;
}

bool prefix_has_expressions(const char *prefix)
{
    return strstr(prefix, "!{") != NULL;
}

enum status prefix_check(const char *prefix, const struct prefix_rules *rules, struct error *error)
{
    if (strlen(prefix) > PREFIX_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "A prefix has at most %d bytes", PREFIX_BYTES_MAX);
    }
    const char *at = prefix;
    while (*at != '\0') {
        struct part part = {0};
        enum status status = next_part(&at, &part, error);
        if (status != STATUS_OK) {
            return status;
        }
        if (part.kind == ERROR_TYPE && !rules->is_error) {
            return error_set(
                error, STATUS_INVALID,
                "!{firehose:error-output-type} is allowed only in the ErrorOutputPrefix");
        }
        if (part.kind == PARTITION_KEY && (rules->is_error || !rules->partitions)) {
            return error_set(error, STATUS_INVALID,
                             rules->is_error
                                 ? "An ErrorOutputPrefix cannot have partition keys"
                                 : "Dynamic Partitioning Namespaces can only be part of a prefix "
                                   "expression when Dynamic Partitioning is enabled.");
        }
    }
    if (rules->is_error && prefix_has_expressions(prefix) && count_of(prefix, ERROR_TYPE) == 0) {
        return error_set(error, STATUS_INVALID,
                         "An ErrorOutputPrefix with expressions needs "
                         "!{firehose:error-output-type} among them");
    }
    if (rules->partitions && !rules->is_error && count_of(prefix, PARTITION_KEY) == 0) {
        return error_set(error, STATUS_INVALID,
                         "With dynamic partitioning the prefix needs a partition key: "
                         "!{partitionKeyFromQuery:KEY}");
    }
    return STATUS_OK;
}

/* ---- evaluated ---- */

static enum status write_random(const uint8_t *noise, uint64_t instance, struct buf *out)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    char text[RANDOM_CHARACTERS];
    struct rng rng;
    rng_init(&rng, get_u64(noise + 16) ^ (instance * 0x9e3779b97f4a7c15U));
    for (size_t i = 0; i < sizeof(text); i++) {
        text[i] = alphabet[rng_below(&rng, sizeof(alphabet) - 1)];
    }
    return buf_append(out, text, sizeof(text));
}

static bool only_dots(struct bytes value)
{
    return is_text(value, ".") || is_text(value, "..");
}

static enum status write_value(struct bytes value, struct buf *out)
{
    bool dots = only_dots(value);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < value.size && status == STATUS_OK; i++) {
        uint8_t byte = value.data[i];
        bool encoded = byte < 0x20 || byte == 0x7f || strchr("/\\%", byte) != NULL || dots;
        char code[4];
        (void)snprintf(code, sizeof(code), "%%%02X", byte);
        status = encoded ? buf_append(out, code, 3) : buf_append(out, &byte, 1);
    }
    return status;
}

/* Slashes stay, but for those that would make an empty part of the name, which begins at `begin`. */
static enum status write_folders(struct bytes value, size_t begin, struct buf *out)
{
    enum status status = STATUS_OK;
    while (value.size > 0 && status == STATUS_OK) {
        const uint8_t *slash = memchr(value.data, '/', value.size);
        size_t size = slash == NULL ? value.size : (size_t)(slash - value.data);
        status = write_value(bytes_of(value.data, size), out);
        if (slash != NULL && status == STATUS_OK) {
            bool is_empty = out->size == begin || out->data[out->size - 1] == '/';
            status = is_empty ? buf_append(out, "%2F", 3) : buf_append(out, "/", 1);
            size++;
        }
        value = bytes_of(value.data + size, value.size - size);
    }
    return status;
}

static enum status write_key(struct bytes name, const struct prefix_facts *facts, size_t begin,
                             struct buf *out)
{
    for (size_t i = 0; i < facts->key_count; i++) {
        if (is_text(name, facts->keys[i].name)) {
            return facts->keys_are_folders ? write_folders(facts->keys[i].value, begin, out)
                                           : write_value(facts->keys[i].value, out);
        }
    }
    return STATUS_NOT_FOUND;
}

static enum status write_part(const struct part *part, const struct prefix_facts *facts,
                              uint64_t instance, size_t begin, struct buf *out)
{
    switch (part->kind) {
    case TIMESTAMP:
        return pattern_write(part->value, facts->zone, facts->first_ms, out);
    case RANDOM_STRING:
        return write_random(facts->noise, instance, out);
    case PARTITION_KEY:
        return write_key(part->value, facts, begin, out);
    case ERROR_TYPE:
        return facts->error_type == NULL
                   ? STATUS_INVALID
                   : buf_append(out, facts->error_type, strlen(facts->error_type));
    case TEXT:
    default:
        return buf_append(out, part->value.data, part->value.size);
    }
}

enum status prefix_write(const char *prefix, const struct prefix_facts *facts, struct buf *out)
{
    uint64_t instance = 0;
    size_t begin = out->size;
    enum status status = STATUS_OK;
    bool plain = !facts->exact && !prefix_has_expressions(prefix);
    while (*prefix != '\0' && status == STATUS_OK) {
        struct part part = {0};
        status = next_part(&prefix, &part, NULL);
        if (status == STATUS_OK) {
            status = write_part(&part, facts, instance++, begin, out);
        }
        if (status == STATUS_OK && part.kind == PARTITION_KEY && *prefix == '/' &&
            out->size > begin && out->data[out->size - 1] == '/') {
            out->size--; /* the value ends its last folder, and so does the prefix */
        }
    }
    if (status == STATUS_OK && plain && facts->error_type != NULL) {
        status = buf_append(out, facts->error_type, strlen(facts->error_type));
        status = status == STATUS_OK ? buf_append(out, "/", 1) : status;
    }
    return status == STATUS_OK && plain
               ? pattern_write(bytes_of_string(DEFAULT_PATTERN), facts->zone, facts->first_ms, out)
               : status;
}

bool prefix_separates(const char *prefix, const struct zone *zone, uint64_t a_ms, uint64_t b_ms)
{
    AUTO(buf_release) struct buf a = {0};
    AUTO(buf_release) struct buf b = {0};
    struct part part = {0};
    const char *at = prefix_has_expressions(prefix) ? prefix : "!{timestamp:" DEFAULT_PATTERN "}";
    while (*at != '\0' && next_part(&at, &part, NULL) == STATUS_OK) {
        if (part.kind == TIMESTAMP && (pattern_write(part.value, zone, a_ms, &a) != STATUS_OK ||
                                       pattern_write(part.value, zone, b_ms, &b) != STATUS_OK ||
                                       !bytes_equal(buf_bytes(&a), buf_bytes(&b)))) {
            return true;
        }
    }
    return false;
}

/* ---- from a name back to its keys ---- */

bool prefix_has_key(const char *prefix, const char *name)
{
    struct part part = {0};
    while (*prefix != '\0' && next_part(&prefix, &part, NULL) == STATUS_OK) {
        if (part.kind == PARTITION_KEY && is_text(part.value, name)) {
            return true;
        }
    }
    return false;
}

enum status prefix_write_start(const char *prefix, const struct prefix_facts *facts,
                               struct buf *out)
{
    if (!prefix_has_expressions(prefix)) {
        return prefix_write(prefix, facts, out);
    }
    struct part part = {0};
    enum status status = STATUS_OK;
    while (status == STATUS_OK && *prefix != '\0' && next_part(&prefix, &part, NULL) == STATUS_OK &&
           (part.kind == TEXT || part.kind == TIMESTAMP)) {
        status = write_part(&part, facts, 0, 0, out);
    }
    return status;
}

struct key_reading {
    const struct prefix_facts *facts;
    struct bytes text;
    struct prefix_key *keys;
    enum status (*check)(void *context);
    void *context;
    size_t steps;
};

/* NOLINTBEGIN(misc-no-recursion): once for each part of the prefix */
static enum status read_parts(struct key_reading *r, const char *prefix, size_t at);

static enum status read_key(struct key_reading *r, struct bytes name, const char *rest, size_t at)
{
    uint8_t value[PREFIX_BYTES_MAX] = {0};
    const uint8_t *text = r->text.data;
    for (size_t size = 0; size < sizeof(value); size++) {
        for (size_t i = 0; i < r->facts->key_count; i++) {
            if (is_text(name, r->keys[i].name)) {
                r->keys[i].value = bytes_of(value, size);
            }
        }
        bool shares_slash = *rest == '/' && at > 0 && text[at - 1] == '/';
        enum status status = read_parts(r, rest, at - shares_slash);
        if (status != STATUS_NOT_FOUND || at == r->text.size ||
            (text[at] == '/' && !r->facts->keys_are_folders)) {
            return status;
        }
        value[size] = text[at++];
        if (value[size] == '%' && at + 2 <= r->text.size && hex_read(text + at, 1, &value[size])) {
            at += 2;
        }
    }
    return STATUS_NOT_FOUND;
}

static enum status read_parts(struct key_reading *r, const char *prefix, size_t at)
{
    AUTO(buf_release) struct buf known = {0};
    struct part part = {0};
    if (++r->steps > READING_STEPS_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (at > r->text.size || *prefix == '\0' || next_part(&prefix, &part, NULL) != STATUS_OK) {
        return at == r->text.size ? r->check(r->context) : STATUS_NOT_FOUND;
    }
    if (part.kind == PARTITION_KEY) {
        return read_key(r, part.value, prefix, at);
    }
    if (part.kind == RANDOM_STRING) {
        return read_parts(r, prefix, at + RANDOM_CHARACTERS);
    }
    enum status status = write_part(&part, r->facts, 0, 0, &known);
    if (status != STATUS_OK) {
        return status;
    }
    return known.size <= r->text.size - at &&
                   bytes_equal(buf_bytes(&known), bytes_of(r->text.data + at, known.size))
               ? read_parts(r, prefix, at + known.size)
               : STATUS_NOT_FOUND;
}
/* NOLINTEND(misc-no-recursion) */

enum status prefix_read_keys(const char *prefix, const struct prefix_facts *facts,
                             struct bytes text, struct prefix_key *keys,
                             enum status (*check)(void *context), void *context)
{
    struct key_reading reading = {
        .facts = facts, .text = text, .keys = keys, .check = check, .context = context};
    return read_parts(&reading, prefix, 0);
}
