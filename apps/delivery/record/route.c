#include "apps/delivery/record/route.h"

#include <string.h>

#include "lib/delivery/spec/tables.h"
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

bool route_has_table(const struct spec *spec, struct bytes name)
{
    struct spec_table table = {.name = bytes_of_string(spec->table)};
    struct bytes rest = bytes_of_string(spec->tables);
    while (!bytes_equal(table.name, name)) {
        if (!spec_next_table(&rest, &table)) {
            return false;
        }
    }
    return true;
}

/* What the record does not give matches any name. */
static bool is_routed_to(const struct spec *spec, const struct bytes *values, struct bytes name)
{
    const uint8_t *dot = memrchr(name.data, '.', name.size);
    if (dot == NULL) {
        return false;
    }
    struct bytes database = bytes_of(name.data, (size_t)(dot - name.data));
    struct bytes table = bytes_of(dot + 1, name.size - database.size - 1);
    return bytes_equal(route_value(spec, values, SPEC_ROUTE_TABLE, table), table) &&
           bytes_equal(route_value(spec, values, SPEC_ROUTE_DATABASE, database), database);
}

static enum status find_routed_table(const struct spec *spec, const struct bytes *values,
                                     struct spec_table *out, struct error *error)
{
    *out = (struct spec_table){.name = bytes_of_string(spec->table),
                               .unique_keys = bytes_of_string(spec->unique_keys)};
    if (!spec_has_several_tables(spec)) {
        return is_routed_to(spec, values, out->name)
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID, "The record names another table than %.150s",
                               spec->table);
    }
    if (route_value(spec, values, SPEC_ROUTE_TABLE, (struct bytes){0}).size == 0) {
        return error_set(error, STATUS_INVALID, "The record has no " SPEC_ROUTE_TABLE);
    }
    size_t matches = 0;
    struct spec_table table;
    for (struct bytes rest = bytes_of_string(spec->tables); spec_next_table(&rest, &table);) {
        if (is_routed_to(spec, values, table.name)) {
            *out = table;
            matches++;
        }
    }
    return matches == 1 ? STATUS_OK
                        : error_set(error, STATUS_INVALID, "%s",
                                    matches == 0 ? ROUTE_NOT_LISTED
                                                 : "The record has no " SPEC_ROUTE_DATABASE
                                                   ", and several databases have its table");
}

enum status route_record(const struct spec *spec, const struct bytes *values, struct bytes record,
                         struct bytes *out_table, struct buf *out, struct error *error)
{
    struct spec_table table;
    if (find_routed_table(spec, values, &table, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    *out_table = table.name;
    struct bytes insert = bytes_of_string("insert");
    struct bytes operation = route_value(spec, values, SPEC_ROUTE_OPERATION, insert);
    bool deletes = names_match(operation, bytes_of_string("delete"));
    if (names_match(operation, insert)) {
        return STATUS_OK;
    }
    if (!deletes && !names_match(operation, bytes_of_string("update"))) {
        return error_set(error, STATUS_INVALID, "The operation must be insert, update or delete");
    }
    if (table.unique_keys.size == 0) {
        return error_set(error, STATUS_INVALID, "An update or a deletion needs UniqueKeys");
    }
    return deletes ? mark_deleted(record, out, error) : STATUS_OK;
}
