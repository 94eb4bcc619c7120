#include "lib/delivery/spec/tables.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "lib/record/names.h"

static bool take_table_member(struct bytes *rest, char end, size_t room, struct bytes *out)
{
    const uint8_t *at = rest->size == 0 ? NULL : memchr(rest->data, end, rest->size);
    if (at == NULL) {
        return false;
    }
    *out = bytes_of(rest->data, (size_t)(at - rest->data));
    *rest = bytes_of(at + 1, rest->size - out->size - 1);
    return out->size < room;
}

bool spec_next_table(struct bytes *rest, struct spec_table *out)
{
    struct bytes left = *rest;
    bool is_whole = take_table_member(&left, '\t', SPEC_TABLE_BYTES, &out->name) &&
                    take_table_member(&left, '\t', SPEC_PATH_BYTES, &out->unique_keys) &&
                    take_table_member(&left, '\t', SPEC_PATH_BYTES, &out->partition_by) &&
                    take_table_member(&left, '\n', PREFIX_BYTES_MAX + 1, &out->error_prefix);
    *rest = is_whole ? left : *rest;
    return is_whole;
}

enum status spec_add_table(struct spec *spec, const struct spec_table *table, struct error *error)
{
    size_t used = strlen(spec->tables), room = sizeof(spec->tables) - used, separators = 0;
    int size = snprintf(spec->tables + used, room, "%.*s\t%.*s\t%.*s\t%.*s\n",
                        (int)table->name.size, (const char *)table->name.data,
                        (int)table->unique_keys.size, (const char *)table->unique_keys.data,
                        (int)table->partition_by.size, (const char *)table->partition_by.data,
                        (int)table->error_prefix.size, (const char *)table->error_prefix.data);
    if (size < 0 || (size_t)size >= room) {
        return error_set(error, STATUS_INVALID,
                         "the names, keys and prefixes of all tables must fit into %d characters",
                         SPEC_TABLES_BYTES - 1);
    }
    for (const char *at = spec->tables + used; *at != '\0'; at++) {
        separators += *at == '\t' || *at == '\n';
    }
    return separators == 4
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "a table's name, keys and prefix must have no tab or line end");
}

void spec_choose_table(const struct spec *whole, const struct spec_table *table, struct spec *copy)
{
    struct bytes prefix =
        table->error_prefix.size > 0 ? table->error_prefix : bytes_of_string(whole->error_prefix);
    (void)snprintf(copy->table, sizeof(copy->table), "%.*s", (int)table->name.size,
                   (const char *)table->name.data);
    (void)snprintf(copy->unique_keys, sizeof(copy->unique_keys), "%.*s",
                   (int)table->unique_keys.size, (const char *)table->unique_keys.data);
    (void)snprintf(copy->partition_by, sizeof(copy->partition_by), "%.*s",
                   (int)table->partition_by.size, (const char *)table->partition_by.data);
    (void)snprintf(copy->error_prefix, sizeof(copy->error_prefix), "%.*s", (int)prefix.size,
                   (const char *)prefix.data);
    copy->tables[0] = '\0';
}

static enum status check_table_list(const struct spec *spec, struct error *error)
{
    struct bytes rest = bytes_of_string(spec->tables);
    struct spec_table table, later;
    size_t count = 0;
    while (spec_next_table(&rest, &table)) {
        if (++count > SPEC_TABLES_MAX) {
            return error_set(error, STATUS_INVALID, "records can be routed to at most %d tables",
                             SPEC_TABLES_MAX);
        }
        for (struct bytes others = rest; spec_next_table(&others, &later);) {
            if (names_match(table.name, later.name)) {
                return error_set(error, STATUS_INVALID, "the table %.*s is listed twice",
                                 (int)table.name.size, (const char *)table.name.data);
            }
        }
    }
    if (rest.size > 0 || !spec->routes || spec->unique_keys[0] != '\0' ||
        spec->partition_by[0] != '\0') {
        return error_set(error, STATUS_INVALID, "\"tables\" has an invalid value");
    }
    bool is_named = false;
    for (size_t i = 0; i < spec->key_count; i++) {
        is_named = is_named || strcmp(spec->keys[i].name, SPEC_ROUTE_TABLE) == 0;
    }
    return is_named ? STATUS_OK
                    : error_set(error, STATUS_INVALID,
                                "with several tables, a MetadataExtractionQuery or a function must "
                                "give each record's " SPEC_ROUTE_TABLE);
}

enum status spec_check_tables(const struct spec *spec,
                              enum status (*check)(const struct spec *, struct error *),
                              struct error *error)
{
    if (!spec_has_several_tables(spec)) {
        return STATUS_OK;
    }
    AUTO(free_pointer) struct spec *one = malloc(sizeof(*one));
    if (one == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    *one = *spec;
    enum status status = check_table_list(spec, error);
    struct spec_table table;
    for (struct bytes rest = bytes_of_string(spec->tables);
         status == STATUS_OK && spec_next_table(&rest, &table);) {
        spec_choose_table(spec, &table, one);
        status = check(one, error);
    }
    return status;
}

/* `name` NULL: any. */
static bool lists_keyed_table(const struct spec *spec, const char *name)
{
    struct spec_table table = {.name = bytes_of_string(spec->table),
                               .unique_keys = bytes_of_string(spec->unique_keys)};
    struct bytes rest = bytes_of_string(spec->tables);
    do {
        if (table.unique_keys.size > 0 &&
            (name == NULL || names_match(table.name, bytes_of_string(name)))) {
            return true;
        }
    } while (spec_next_table(&rest, &table));
    return false;
}

bool spec_has_unique_keys(const struct spec *spec)
{
    return lists_keyed_table(spec, NULL);
}

bool spec_has_only_keyed_tables(const struct spec *spec)
{
    bool has_keys = spec_has_unique_keys(spec);
    struct spec_table table;
    for (struct bytes rest = bytes_of_string(spec->tables); spec_next_table(&rest, &table);) {
        has_keys = has_keys && table.unique_keys.size > 0;
    }
    return has_keys;
}

bool spec_has_unique_keys_for(const struct spec *spec, const char *table)
{
    return lists_keyed_table(spec, table);
}
