#include "apps/delivery/record/tombstone.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"
#include "lib/record/scan.h"

static bool is_one_object(struct bytes text)
{
    struct json_reader json = scan_of(text, NULL);
    return json_peek(&json) == '{' && scan_value(&json, NULL) &&
           scan_trimmed(bytes_of(json.at, (size_t)(json.end - json.at))).size == 0;
}

/* Debezium's tombstone only follows a deletion, and mere white space is none. */
bool tombstone_applies(const struct spec *spec, struct bytes record)
{
    if (spec->unique_keys[0] == '\0' || (spec->input != INPUT_RAW && spec->input != INPUT_JSON)) {
        return false;
    }
    struct bytes row = spec->function[0] == '\0' ? debezium_flattened(record) : record;
    return change_is_tombstone(row.size > 0 && is_one_object(record) ? row : record) &&
           (record.size == 0 || scan_trimmed(record).size > 0);
}

bool tombstone_key_is_substitute(struct bytes partition_key)
{
    const size_t prefix = strlen("base64:");
    return partition_key.size > prefix && (memcmp(partition_key.data, "base64:", prefix) == 0 ||
                                           memcmp(partition_key.data, "sha256:", prefix) == 0);
}

/* Its JSON, or nothing. As in rows, the name may have another case, but the same spelling wins. */
static struct bytes key_member(struct bytes object, struct bytes wanted, struct arena *arena)
{
    struct json_reader json = scan_of(object, arena);
    struct scan_string quoted;
    struct bytes name, value, found = {0};
    for (bool more = json_take(&json, '{');
         more && scan_name(&json, &quoted) && scan_value(&json, &value);
         more = json_take(&json, ',')) {
        if (scan_decode(&json, &quoted, &name) == STATUS_OK && names_match(name, wanted) &&
            (found.size == 0 || bytes_equal(name, wanted))) {
            found = value;
        }
    }
    return found;
}

/* Kafka Connect's JSON with schemas is {"schema": …, "payload": {"id": 7}}. */
static struct bytes without_key_schema(struct bytes object, struct arena *arena)
{
    struct bytes payload = key_member(object, bytes_of_string("payload"), arena);
    return payload.size > 0 && payload.data[0] == '{' &&
                   key_member(object, bytes_of_string("schema"), arena).size > 0
               ? payload
               : object;
}

static struct bytes without_quotes(struct bytes name)
{
    bool is_quoted = name.size > 2 && (name.data[0] == '"' || name.data[0] == '`') &&
                     name.data[name.size - 1] == name.data[0];
    return is_quoted ? bytes_of(name.data + 1, name.size - 2) : name;
}

enum status tombstone_write(const struct spec *spec, struct bytes partition_key, struct json *out,
                            struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    size_t count = spec_unique_keys(spec, keys);
    bool is_object = partition_key.size > 0 && is_one_object(partition_key);
    if (!is_object && (count > 1 || partition_key.size == 0)) {
        return error_set(error, STATUS_VALIDATION,
                         "An empty or null record can delete a row only if its partition key is "
                         "the only unique key, or a JSON object with all unique keys");
    }
    struct bytes object = is_object ? without_key_schema(partition_key, &arena) : partition_key;
    json_object_begin(out, NULL);
    for (size_t i = 0; i < count; i++) {
        struct bytes name = without_quotes(keys[i]);
        struct bytes value = is_object ? key_member(object, name, &arena) : object;
        if (value.size == 0 && !arena.failed) {
            return error_set(error, STATUS_VALIDATION,
                             "An empty or null record cannot delete a row, because the JSON object "
                             "in its partition key lacks the unique key %.*s",
                             (int)utf8_cut(name, 100).size, (const char *)name.data);
        }
        json_key(out, name);
        (is_object ? json_raw : json_text)(out, NULL, value);
    }
    json_bool(out, CHANGE_DELETED, true);
    json_object_end(out);
    return out->failed || arena.failed ? STATUS_NO_MEMORY : STATUS_OK;
}
