#include "apps/delivery/record/tombstone.h"

#include "base/cleanup.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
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

static struct bytes without_quotes(struct bytes name)
{
    bool is_quoted = name.size > 2 && (name.data[0] == '"' || name.data[0] == '`') &&
                     name.data[name.size - 1] == name.data[0];
    return is_quoted ? bytes_of(name.data + 1, name.size - 2) : name;
}

enum status tombstone_write(const struct spec *spec, struct record_key key, struct json *out,
                            struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes names[SPEC_UNIQUE_KEYS_MAX];
    struct key_column columns[SPEC_UNIQUE_KEYS_MAX];
    struct error why;
    size_t count = spec_unique_keys(spec, names);
    for (size_t i = 0; i < count; i++) {
        columns[i].name = without_quotes(names[i]);
    }
    enum status status = record_key_read(key, columns, count, &arena, &why);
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
