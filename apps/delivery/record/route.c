#include "apps/delivery/record/route.h"

#include <string.h>

#include "base/check.h"
#include "lib/record/change.h"
#include "lib/record/names.h"
#include "lib/record/scan.h"

static struct bytes route_value(const struct spec *spec, const struct bytes *values,
                                const char *key, struct bytes fallback)
{
    for (size_t i = 0; i < spec->key_count; i++) {
        if (values[i].size > 0 && strcmp(spec->keys[i].name, key) == 0) {
            return values[i];
        }
    }
    return fallback;
}

/* The mark comes last, where it overrides a member of its name. */
static enum status mark_deleted(struct bytes record, struct buf *out, struct error *error)
{
    static const char mark[] = ",\"" CHANGE_DELETED "\":true}";
    struct json_reader json = scan_of(scan_trimmed(record), NULL);
    struct bytes object;
    if (json_peek(&json) != '{' || !scan_value(&json, &object) ||
        memchr(object.data, ':', object.size) == NULL) {
        return error_set(error, STATUS_INVALID,
                         "A deletion must be a JSON object with the UniqueKeys");
    }
    enum status status = buf_append(out, object.data, object.size - 1);
    return status == STATUS_OK ? buf_append(out, mark, strlen(mark)) : status;
}

enum status route_record(const struct spec *spec, const struct bytes *values, struct bytes record,
                         struct buf *out, struct error *error)
{
    const char *dot = strrchr(spec->table, '.');
    CHECK(dot != NULL); /* spec_check() */
    struct bytes database = bytes_of(spec->table, (size_t)(dot - spec->table));
    struct bytes table = bytes_of_string(dot + 1), insert = bytes_of_string("insert");
    if (!bytes_equal(route_value(spec, values, SPEC_ROUTE_DATABASE, database), database) ||
        !bytes_equal(route_value(spec, values, SPEC_ROUTE_TABLE, table), table)) {
        return error_set(error, STATUS_INVALID, "The record names another table than %.150s",
                         spec->table);
    }
    struct bytes operation = route_value(spec, values, SPEC_ROUTE_OPERATION, insert);
    bool deletes = names_match(operation, bytes_of_string("delete"));
    if (names_match(operation, insert)) {
        return STATUS_OK;
    }
    if (!deletes && !names_match(operation, bytes_of_string("update"))) {
        return error_set(error, STATUS_INVALID, "The operation must be insert, update or delete");
    }
    if (spec->unique_keys[0] == '\0') {
        return error_set(error, STATUS_INVALID, "An update or a deletion needs UniqueKeys");
    }
    return deletes ? mark_deleted(record, out, error) : STATUS_OK;
}
