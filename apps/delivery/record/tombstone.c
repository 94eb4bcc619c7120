#include "apps/delivery/record/tombstone.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/scan.h"

#define VERBATIM_MARK "__verbatim_key"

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

static struct bytes without_quotes(struct bytes name)
{
    bool is_quoted = name.size > 2 && (name.data[0] == '"' || name.data[0] == '`') &&
                     name.data[name.size - 1] == name.data[0];
    return is_quoted ? bytes_of(name.data + 1, name.size - 2) : name;
}

/* The unique keys that no metadata column fills. Returns their count. */
static size_t list_key_columns(const struct spec *spec, struct key_column out[SPEC_UNIQUE_KEYS_MAX])
{
    struct bytes names[SPEC_UNIQUE_KEYS_MAX];
    struct metadata_columns metadata;
    size_t count = 0, total = spec_unique_keys(spec, names);
    status_ignore(metadata_parse(spec->metadata, &metadata, NULL), "spec_check() has parsed it");
    for (size_t i = 0; i < total; i++) {
        if (metadata_find(&metadata, without_quotes(names[i])) == NULL) {
            out[count++] = (struct key_column){.name = without_quotes(names[i])};
        }
    }
    return count;
}

size_t tombstone_key_count(const struct spec *spec)
{
    struct key_column columns[SPEC_UNIQUE_KEYS_MAX];
    return list_key_columns(spec, columns);
}

enum status tombstone_write(const struct spec *spec, struct record_key key, struct json *out,
                            struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct key_column columns[SPEC_UNIQUE_KEYS_MAX];
    struct error why;
    size_t count = list_key_columns(spec, columns);
    enum status status = count > 0 ? record_key_read(key, columns, count, &arena, &why) : STATUS_OK;
    if (status == STATUS_VALIDATION) {
        return error_set(error, status,
                         "An empty or null record cannot delete a row, because %.170s. Send the "
                         "key's columns with \"__deleted\": true instead",
                         why.text);
    }
    if (status == STATUS_OK) {
        record_key_write_deletion(columns, count, out);
    }
    return out->failed ? STATUS_NO_MEMORY : status;
}

bool tombstone_write_verbatim(const struct spec *spec, struct record_key key, struct json *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct key_column columns[SPEC_UNIQUE_KEYS_MAX];
    if (strchr(spec->unique_keys, ',') != NULL || list_key_columns(spec, columns) != 1 ||
        key.is_substitute || key.text.size == 0 || !utf8_is_valid(key.text) ||
        is_one_object(key.text) ||
        (record_key_read(key, columns, 1, &arena, NULL) == STATUS_OK && !columns[0].is_json)) {
        return false;
    }
    json_object_begin(out, NULL);
    json_key(out, columns[0].name);
    json_text(out, NULL, key.text);
    json_bool(out, CHANGE_DELETED, true);
    json_bool(out, VERBATIM_MARK, true);
    json_object_end(out);
    return true;
}

bool tombstone_is_verbatim(struct bytes row)
{
    static const char end[] = "\"" CHANGE_DELETED "\":true,\"" VERBATIM_MARK "\":true";
    return row.size > 0 && memmem(row.data, row.size, end, strlen(end)) != NULL &&
           change_is_deletion(row);
}
