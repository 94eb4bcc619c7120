/* What a group of records becomes: a name and a body. */
#include <string.h>
#include <time.h>

#include "apps/delivery/format/format.h"
#include "apps/delivery/record/convert.h"
#include "apps/delivery/record/decoded.h"
#include "apps/delivery/record/reason.h"
#include "apps/delivery/transfer/object.h"
#include "base/cleanup.h"
#include "base/hex.h"
#include "base/sha256.h"
#include "lib/delivery/name/name.h"

static void name_facts(const struct plan *plan, const struct group *group, struct prefix_key *keys,
                       struct prefix_facts *out)
{
    bool is_source = group->error_type != NULL && strcmp(group->error_type, GROUP_SOURCE) == 0;
    *out = (struct prefix_facts){
        .zone = plan->zone,
        .first_ms = group->first_ms,
        .error_type = is_source ? NULL : group->error_type,
        .keys = keys,
        .keys_are_folders = plan->spec.keys_are_folders,
        .key_count = group->error_type == NULL && !plan->spec.routes ? plan->spec.key_count : 0};
    for (size_t i = 0; i < out->key_count; i++) {
        keys[i] = (struct prefix_key){.name = plan->spec.keys[i].name, .value = group->values[i]};
    }
}

/* Which of the definition's prefixes, formats and extensions it has. */
struct dress {
    const char *prefix, *extension;
    enum format_kind format;
    bool converts;
};

static struct dress dress_of(const struct spec *spec, const struct group *group)
{
    bool errors = group->error_type != NULL, converts = !errors && spec->columns[0] != '\0';
    if (errors && strcmp(group->error_type, GROUP_SOURCE) == 0) {
        return (struct dress){.prefix = spec->backup_prefix,
                              .extension = format_extension(spec->backup_format),
                              .format = spec->backup_format};
    }
    if (errors) {
        return (struct dress){.prefix = spec->error_prefix, .extension = ""};
    }
    return (struct dress){.prefix = spec->prefix,
                          .extension = spec->extension[0] != '\0' ? spec->extension
                                       : converts                 ? convert_extension(spec)
                                                                  : format_extension(spec->format),
                          .format = spec->format,
                          .converts = converts};
}

bool has_function_partitions(const struct spec *spec)
{
    return spec->function[0] != '\0' && spec->key_count > 0 && !spec->routes;
}

void error_lines_digest(struct bytes id, struct bytes lines, uint8_t out[SHA256_BYTES])
{
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, id);
    for (struct bytes rest = lines; rest.size > 0;) {
        AUTO(arena_release) struct arena arena = {0};
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        struct bytes line =
            bytes_of(rest.data, end == NULL ? rest.size : (size_t)(end - rest.data) + 1);
        struct failure failure;
        if (!failure_read(line, &arena, &failure)) {
            failure = (struct failure){.record = line};
        }
        uint8_t head[16]; /* without the error's text and attempts, which vary */
        put_u64(head, failure.item.arrival_ms);
        put_u64(head + 8, failure.record.size);
        sha256_add(&hash, bytes_of(head, sizeof(head)));
        sha256_add(&hash, failure.record);
        rest = bytes_of(rest.data + line.size, rest.size - line.size);
    }
    sha256_end(&hash, out);
}

void object_digest_errors(const struct spec *spec, struct group *group)
{
    if (spec->function[0] != '\0') {
        error_lines_digest(group->id, buf_bytes(&group->data), group->digest);
        group->has_digest = true;
    }
}

enum status object_name(const char *delivery, const struct plan *plan,
                        const struct name_origin *origin, const struct group *group,
                        struct buf *out)
{
    struct name_origin own = *origin;
    struct prefix_key keys[SPEC_KEYS_MAX];
    struct prefix_facts facts;
    const struct dress dress = dress_of(&plan->spec, group);
    const struct name_options options = {
        .delivery = delivery,
        .prefix = dress.prefix,
        .extension = dress.extension,
        .version = plan->version,
        .has_checksum = group->has_digest && group->error_type != NULL,
        .is_key = plan->spec.names_are_keys && group->error_type == NULL};
    own.group = group->has_digest ? bytes_of(group->digest, sizeof(group->digest)) : group->id;
    name_facts(plan, group, keys, &facts);
    return name_write(&options, &own, &facts, out);
}

size_t object_name_tail_bytes(const struct spec *spec, const struct group *group)
{
    return UUID_TEXT_BYTES - 1 + strlen(dress_of(spec, group).extension);
}

enum status object_refuse(const struct group *group, const char *code, const char *text,
                          struct buf *failed)
{
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    const struct item *item;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        struct failure failure = {.type = FAILED_PROCESSING,
                                  .code = code,
                                  .text = text,
                                  .record = record,
                                  .attempts = 1,
                                  .item = *item,
                                  .ended_ms = item->arrival_ms};
        decoder_keep_origin(group, &failure);
        status = failure_write(&failure, failed);
    }
    return status;
}

/* The target was missing or a table when the records came. */
static enum status pack_as_json(enum format_kind format, const struct group *group, struct buf *out)
{
    struct group decoded;
    enum status status = group_as_json(group, &decoded);
    if (status == STATUS_OK) {
        status = format == FORMAT_PLAIN ? buf_append(out, decoded.data.data, decoded.data.size)
                                        : format_pack(format, buf_bytes(&decoded.data), out);
    }
    buf_release(&decoded.data);
    free(decoded.items);
    return status;
}

enum status object_make(const char *delivery, const struct plan *plan,
                        const struct name_origin *origin, const struct group *group,
                        struct made_object *out)
{
    const struct spec *spec = &plan->spec;
    const struct dress dress = dress_of(spec, group);
    out->name.size = out->packed.size = out->failed.size = 0;
    enum status status = object_name(delivery, plan, origin, group, &out->name);
    out->encoding = NULL;
    out->unmatched = (struct unmatched){0};
    out->is_data = group->error_type == NULL;
    out->body = (struct bytes){0};
    if (status == STATUS_TOO_LARGE && group->error_type == NULL) {
        return object_refuse(
            group, "DynamicPartitioning.KeyTooLong",
            "The partition key values make the object name longer than 1024 bytes, or longer than 240 between two slashes",
            &out->failed);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (dress.converts) {
        status = convert_counting(spec, &plan->columns, group, &out->packed, &out->failed,
                                  &out->unmatched, &out->notices);
        out->body = buf_bytes(&out->packed);
    } else if (group->writers != NULL && out->is_data) {
        status = pack_as_json(dress.format, group, &out->packed);
        out->body = buf_bytes(&out->packed);
        out->encoding = format_encoding(dress.format);
    } else if (dress.format == FORMAT_PLAIN) {
        out->body = buf_bytes(&group->data);
    } else {
        status = format_pack(dress.format, buf_bytes(&group->data), &out->packed);
        out->body = buf_bytes(&out->packed);
        out->encoding = format_encoding(dress.format);
    }
    return status;
}

void object_hide_name(const struct target *target, struct error *error)
{
    const struct error cause = *error;
    const char *path = target_traits(target)->is_local ? strstr(cause.text, target->path) : NULL;
    const char *response = strstr(cause.text, RESPONSE_WORDS);
    if (path != NULL) {
        (void)error_set(error, cause.status, "%.*s%s/...: %s", (int)(path - cause.text), cause.text,
                        target->path, status_text(cause.status));
    } else if (response != NULL) {
        const char *code = response + strlen(RESPONSE_WORDS);
        code += strspn(code, "0123456789");
        code += *code == ' ';
        error->text[code + strcspn(code, " ") - cause.text] = '\0';
    }
}

static const char *error_type_in(const char *key)
{
    static const char *const types[] = {FAILED_CONVERSION, FAILED_SEARCH,   FAILED_SPLUNK,
                                        FAILED_ENDPOINT,   FAILED_DATABASE, FAILED_FUNCTION,
                                        FAILED_ICEBERG};
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (strstr(key, types[i]) != NULL) {
            return types[i];
        }
    }
    return FAILED_PROCESSING;
}

/* Whether `end` is what the prefix has behind its last slash, at the local time in the key. */
static bool is_end_of_prefix(const char *prefix, const char *key, const char *time,
                             struct bytes end)
{
    static const uint8_t noise[PREFIX_NOISE_BYTES];
    AUTO(buf_release) struct buf text = {0};
    struct tm tm = {0};
    struct zone *utc = strptime(time, "%Y-%m-%d-%H-%M-%S", &tm) == NULL ? NULL : zone_utc();
    const struct prefix_facts facts = {.zone = utc,
                                       .first_ms = (uint64_t)timegm(&tm) * 1000,
                                       .noise = noise,
                                       .error_type = error_type_in(key)};
    bool is_written = utc != NULL && prefix_write(prefix, &facts, &text) == STATUS_OK;
    zone_free(utc);
    size_t from = text.size;
    while (from > 0 && text.data[from - 1] != '/') {
        from--;
    }
    return is_written && text.size - from == end.size &&
           (strstr(prefix, "random-string}") != NULL ||
            memcmp(text.data + from, end.data, end.size) == 0);
}

const char *error_object_time(const char *delivery, const char *error_prefix, const char *key)
{
    const char *slash = strrchr(key, '/'), *base = slash == NULL ? key : slash + 1;
    for (const char *at = strstr(base, delivery); at != NULL; at = strstr(at + 1, delivery)) {
        const char *time = name_time(delivery, at);
        if (time != NULL &&
            is_end_of_prefix(error_prefix, key, time, bytes_of(base, (size_t)(at - base)))) {
            return time;
        }
    }
    return NULL;
}

void made_object_release(struct made_object *object)
{
    buf_release(&object->name);
    buf_release(&object->packed);
    buf_release(&object->failed);
}
