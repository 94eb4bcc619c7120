#include "lib/record/columns.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/names.h"
#include "lib/record/time_units.h"

#define BLANKS " \n\r\t"

enum { SHOWN_BYTES = 40, LENGTH_MAX = 10485760 };

/* The first of each type is its name in messages. */
static const struct {
    const char *name;
    enum column_type type;
} types[] = {
    {"boolean", COLUMN_BOOLEAN},
    {"bool", COLUMN_BOOLEAN},
    {"tinyint", COLUMN_TINYINT},
    {"smallint", COLUMN_SMALLINT},
    {"int", COLUMN_INT},
    {"integer", COLUMN_INT},
    {"bigint", COLUMN_BIGINT},
    {"long", COLUMN_BIGINT},
    {"float", COLUMN_FLOAT},
    {"real", COLUMN_FLOAT},
    {"double", COLUMN_DOUBLE},
    {"string", COLUMN_STRING},
    {"varchar", COLUMN_STRING},
    {"char", COLUMN_STRING},
    {"text", COLUMN_STRING},
    {"binary", COLUMN_BINARY},
    {"date", COLUMN_DATE},
    {"timestamp", COLUMN_TIMESTAMP},
    {"timestamptz", COLUMN_TIMESTAMP},
    {"timestamp_ntz", COLUMN_TIMESTAMP},
    {"decimal", COLUMN_DECIMAL},
    {"numeric", COLUMN_DECIMAL},
    {"array", COLUMN_ARRAY},
    {"map", COLUMN_MAP},
    {"struct", COLUMN_STRUCT},
};

struct parser {
    const char *at;
    struct column_options options; /* its texts are in the arena */
    struct arena *arena;
    struct error *error;
    size_t total;
};

static enum status no_memory(struct parser *p)
{
    return error_set(p->error, STATUS_NO_MEMORY, "out of memory");
}

/* ---- tokens ---- */

static bool take(struct parser *p, char c)
{
    p->at += strspn(p->at, BLANKS);
    bool is_there = *p->at == c;
    p->at += is_there;
    return is_there;
}

static struct bytes take_word(struct parser *p)
{
    p->at += strspn(p->at, BLANKS);
    const char *from = p->at;
    while (isalnum((unsigned char)*p->at) != 0 || *p->at == '_') {
        p->at++;
    }
    return bytes_of(from, (size_t)(p->at - from));
}

static bool take_keyword(struct parser *p, const char *word)
{
    const char *before = p->at;
    bool is_there = names_match(take_word(p), bytes_of_string(word));
    p->at = is_there ? p->at : before;
    return is_there;
}

static bool take_number(struct parser *p, uint32_t least, uint32_t most, uint32_t *out)
{
    struct bytes word = take_word(p);
    *out = number_behind((const char *)word.data, "");
    return word.size > 0 && word.size < 10 &&
           strspn((const char *)word.data, "0123456789") == word.size && *out >= least &&
           *out <= most;
}

static enum status expected(struct parser *p, const struct column *column, const char *what)
{
    p->at += strspn(p->at, BLANKS);
    struct bytes shown = utf8_cut(bytes_of(p->at, strcspn(p->at, "\r\n")), SHOWN_BYTES);
    return error_set(p->error, STATUS_INVALID, "column %.100s: %s is expected at %s%.*s%s",
                     (const char *)column->path.data, what, shown.size > 0 ? "'" : "the end",
                     (int)shown.size, p->at, shown.size > 0 ? "'" : "");
}

/* COMMENT 'text', as in Athena's CREATE TABLE. */
static enum status skip_comment(struct parser *p, const struct column *column)
{
    if (!take_keyword(p, "comment")) {
        return STATUS_OK;
    }
    p->at += strspn(p->at, BLANKS);
    char quote = *p->at;
    for (const char *at = p->at + 1; (quote == '\'' || quote == '"') && *at != '\0'; at++) {
        if ((*at == '\\' && at[1] != '\0') || (*at == quote && at[1] == quote)) {
            at++;
        } else if (*at == quote) {
            p->at = at + 1;
            return STATUS_OK;
        }
    }
    return expected(p, column, "a comment in quotes");
}

/* ---- names ---- */

/* A quote in the name is doubled. False: no name in quotes is here. */
static bool take_quoted(struct parser *p, char out[COLUMN_NAME_BYTES], size_t *out_size)
{
    char quote = *p->at;
    size_t size = 0;
    if (quote != '"' && quote != '`' && quote != '\'') {
        return false;
    }
    for (const char *at = p->at + 1; *at != '\0' && size < COLUMN_NAME_BYTES; at++) {
        if (*at == quote && *++at != quote) {
            p->at = at;
            *out_size = size;
            return true;
        }
        out[size++] = *at;
    }
    return false;
}

static const char *lower_case(struct arena *arena, struct bytes name)
{
    uint8_t *out = arena_take(arena, name.size + 1);
    for (size_t i = 0; out != NULL && i < name.size; i++) {
        out[i] = name.data[i] < 0x80 ? (uint8_t)tolower(name.data[i]) : name.data[i];
    }
    return (const char *)out;
}

/* A top-level name may have any character but blanks and commas; a field's ends at a colon. */
static enum status parse_name(struct parser *p, const struct column *parent, struct column *out)
{
    char quoted[COLUMN_NAME_BYTES];
    bool is_top = parent->path.size == 0;
    size_t size = 0;
    p->at += strspn(p->at, BLANKS);
    const char *from = p->at;
    bool is_quoted = take_quoted(p, quoted, &size);
    if (!is_quoted) {
        size = strcspn(from, is_top ? BLANKS "," : BLANKS ",:<>");
        p->at += size;
    }
    if (size == 0 && !is_top) {
        return expected(p, parent, "the name of a field");
    }
    if (size == 0 || (is_top && (take(p, ',') || *p->at == '\0'))) {
        return error_set(p->error, STATUS_INVALID,
                         "columns are NAME TYPE, NAME TYPE, such as: ts timestamp, user string");
    }
    if (size >= COLUMN_NAME_BYTES) {
        return error_set(p->error, STATUS_INVALID, "the name %.40s... is longer than %d bytes",
                         from, COLUMN_NAME_BYTES - 1);
    }
    out->spelling = arena_copy(p->arena, bytes_of(is_quoted ? quoted : from, size));
    const char *lower = lower_case(p->arena, out->spelling);
    if (p->arena->failed) {
        return no_memory(p);
    }
    out->name = is_quoted && *from == '"' ? (const char *)out->spelling.data : lower;
    out->database_name = is_quoted ? (const char *)out->spelling.data : lower;
    out->path = arena_format(p->arena, "%s%s%s", (const char *)parent->path.data, is_top ? "" : ".",
                             out->name);
    return p->arena->failed ? no_memory(p) : STATUS_OK;
}

const struct column *column_find(const struct column *parent, struct bytes name)
{
    const struct column *found = NULL;
    size_t mask = parent->table_size - 1;
    for (size_t at = names_hash(name) & mask; parent->table[at] != 0; at = (at + 1) & mask) {
        const struct column *field = &parent->children[parent->table[at] - 1];
        if (bytes_equal(field->spelling, name)) {
            return field;
        }
        found = found == NULL && names_match(field->spelling, name) ? field : found;
    }
    return found;
}

/* Names that differ only in the case of letters outside ASCII are different columns: stored
 * definitions may have them. */
static enum status index_fields(struct parser *p, struct column *parent)
{
    for (parent->table_size = 4; parent->table_size < 2 * parent->child_count;) {
        parent->table_size *= 2;
    }
    parent->table = arena_take(p->arena, parent->table_size * sizeof(*parent->table));
    if (parent->table == NULL) {
        return no_memory(p);
    }
    size_t mask = parent->table_size - 1;
    for (size_t i = 0; i < parent->child_count; i++) {
        const struct column *field = &parent->children[i];
        size_t at = names_hash(field->spelling) & mask;
        for (; parent->table[at] != 0; at = (at + 1) & mask) {
            if (strcasecmp(parent->children[parent->table[at] - 1].name, field->name) == 0) {
                return error_set(p->error, STATUS_INVALID, "column %s is defined twice",
                                 (const char *)field->path.data);
            }
        }
        parent->table[at] = (uint16_t)(i + 1);
    }
    return STATUS_OK;
}

/* Empty: no line of `members` names the field. */
static struct bytes mapped_member(const char *members, const struct column *field)
{
    while (*members != '\0') {
        size_t name = strcspn(members, " \n"), line = strcspn(members, "\n");
        if (name < line && names_match(bytes_of(members, name), field->spelling)) {
            return bytes_of(members + name + 1, line - name - 1);
        }
        members += line + (members[line] == '\n');
    }
    return (struct bytes){0};
}

/* Indexes the fields again, by the members that they take. A member can fill only one. */
static enum status map_members(struct parser *p, struct column *parent)
{
    size_t mask = parent->table_size - 1;
    memset(parent->table, 0, parent->table_size * sizeof(*parent->table));
    for (size_t i = 0; i < parent->child_count; i++) {
        struct column *field = &parent->children[i];
        struct bytes member = mapped_member(p->options.members, field);
        field->spelling = member.size > 0 ? member : field->spelling;
        size_t at = names_hash(field->spelling) & mask;
        for (; parent->table[at] != 0; at = (at + 1) & mask) {
            const struct column *other = &parent->children[parent->table[at] - 1];
            if (bytes_equal(other->spelling, field->spelling)) {
                return error_set(p->error, STATUS_INVALID,
                                 "columns %.60s and %.60s are mapped to the same JSON field",
                                 (const char *)other->path.data, (const char *)field->path.data);
            }
        }
        parent->table[at] = (uint16_t)(i + 1);
    }
    return STATUS_OK;
}

/* ---- types ---- */

/* What may follow a scalar type in parentheses. */
static enum status parse_arguments(struct parser *p, struct column *out)
{
    bool is_decimal = out->type == COLUMN_DECIMAL, is_time = out->type == COLUMN_TIMESTAMP;
    out->precision = is_decimal ? 10 : 0;
    if (is_time || out->type == COLUMN_DATE) {
        out->time_formats = p->options.time_formats;
        out->time_units = p->options.time_units;
    }
    if (out->type == COLUMN_DOUBLE) {
        (void)take_keyword(p, "precision");
    }
    if ((!is_decimal && !is_time && out->type != COLUMN_STRING) || out->variant == COLUMN_LOCAL ||
        !take(p, '(')) {
        return STATUS_OK;
    }
    bool good = is_decimal ? take_number(p, 1, COLUMN_DECIMAL_DIGITS_MAX, &out->precision) &&
                                 (!take(p, ',') || take_number(p, 0, out->precision, &out->scale))
                : is_time ? take_number(p, 3, 6, &out->precision) && out->precision % 3 == 0
                          : take_number(p, 1, LENGTH_MAX, &out->length);
    if (good && take(p, ')')) {
        return STATUS_OK;
    }
    return error_set(p->error, STATUS_INVALID, "column %.100s: %s", (const char *)out->path.data,
                     is_decimal ? "decimal(P,S) has 1 to 38 digits P, of which S follow the point"
                     : is_time  ? "a timestamp is timestamp(3) or timestamp(6)"
                                : "the length of varchar(N) and char(N) is 1 to 10485760");
}

static enum status parse_type(struct parser *p, struct column *out, unsigned depth);

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

/* The columns of the row, or the fields of a struct. */
static enum status parse_fields(struct parser *p, struct column *parent, unsigned depth)
{
    AUTO(free_pointer) struct column *fields = NULL;
    size_t count = 0, capacity = 0;
    do {
        if (!ARRAY_ROOM(fields, count, capacity)) {
            return no_memory(p);
        }
        struct column *field = &fields[count++];
        *field = (struct column){0};
        enum status status = parse_name(p, parent, field);
        if (status != STATUS_OK) {
            return status;
        }
        (void)take(p, ':');
        status = parse_type(p, field, depth + 1);
        status = status == STATUS_OK ? skip_comment(p, field) : status;
        if (status != STATUS_OK) {
            return status;
        }
    } while (take(p, ','));
    parent->children = arena_take(p->arena, count * sizeof(*fields));
    if (parent->children == NULL) {
        return no_memory(p);
    }
    memcpy(parent->children, fields, count * sizeof(*fields));
    parent->child_count = count;
    enum status status = index_fields(p, parent);
    return status == STATUS_OK && p->options.members != NULL ? map_members(p, parent) : status;
}

/* The element of an array; the key and the value of a map. */
static enum status parse_parts(struct parser *p, struct column *parent, unsigned depth)
{
    bool is_map = parent->type == COLUMN_MAP;
    parent->child_count = is_map ? 2 : 1;
    parent->children = arena_take(p->arena, parent->child_count * sizeof(*parent->children));
    enum status status = parent->children == NULL ? no_memory(p) : STATUS_OK;
    for (size_t i = 0; i < parent->child_count && status == STATUS_OK; i++) {
        struct column *part = &parent->children[i];
        part->name = part->database_name = !is_map ? "element" : i == 0 ? "key" : "value";
        part->path = parent->path;
        status = i > 0 && !take(p, ',') ? expected(p, parent, "a comma")
                                        : parse_type(p, part, depth + 1);
    }
    if (status != STATUS_OK || !is_map) {
        return status;
    }
    const struct column *key = &parent->children[0];
    return column_is_nested(key) || key->type == COLUMN_FLOAT || key->type == COLUMN_DOUBLE
               ? error_set(p->error, STATUS_INVALID,
                           "column %.100s: the key of a map cannot be nested, a float or a double",
                           (const char *)parent->path.data)
               : STATUS_OK;
}

static enum status parse_type(struct parser *p, struct column *out, unsigned depth)
{
    struct bytes word = take_word(p);
    size_t at = 0, count = sizeof(types) / sizeof(types[0]);
    while (at < count && !names_match(word, bytes_of_string(types[at].name))) {
        at++;
    }
    if (word.size == 0) {
        return expected(p, out, "a type");
    }
    if (at == count) {
        return error_set(p->error, STATUS_INVALID,
                         "column %.60s: %.*s is not a type; use boolean, tinyint, smallint, int, "
                         "bigint, float, double, decimal, string, varchar, char, binary, date, "
                         "timestamp, array, map or struct",
                         (const char *)out->path.data, (int)utf8_cut(word, 24).size,
                         (const char *)word.data);
    }
    if (++p->total > COLUMNS_MAX || depth > COLUMN_DEPTH_MAX) {
        return error_set(p->error, STATUS_INVALID,
                         "a schema has at most %d columns and fields, nested %d deep", COLUMNS_MAX,
                         COLUMN_DEPTH_MAX);
    }
    out->type = types[at].type;
    out->variant = strcmp(types[at].name, "timestamp_ntz") == 0 ? COLUMN_LOCAL : COLUMN_PLAIN;
    if (out->type < COLUMN_ARRAY) {
        return parse_arguments(p, out);
    }
    if (!take(p, '<')) {
        return expected(p, out, "'<'");
    }
    enum status status =
        out->type == COLUMN_STRUCT ? parse_fields(p, out, depth) : parse_parts(p, out, depth);
    return status != STATUS_OK || take(p, '>') ? status : expected(p, out, "'>'");
}

/* Once the columns lie where they stay. */
static void number_columns(struct columns *columns, struct column *column)
{
    column->number = (uint32_t)columns->total;
    columns->all[columns->total++] = column;
    for (size_t i = 0; i < column->child_count; i++) {
        column->children[i].parent = column;
        number_columns(columns, &column->children[i]);
    }
}

/* NOLINTEND(misc-no-recursion) */

/* ---- the whole ---- */

static enum status parse_row(struct parser *p, struct columns *out)
{
    struct column *root = arena_take(p->arena, sizeof(*root));
    if (root == NULL) {
        return no_memory(p);
    }
    *root = (struct column){.name = "schema", .path = bytes_of("", 0), .type = COLUMN_STRUCT};
    enum status status = parse_fields(p, root, 0);
    if (status != STATUS_OK) {
        return status;
    }
    if (*p->at != '\0') {
        return expected(p, &root->children[root->child_count - 1], "a comma");
    }
    out->all = arena_take(p->arena, (p->total + 1) * sizeof(*out->all));
    if (out->all == NULL) {
        return no_memory(p);
    }
    number_columns(out, root);
    out->column = root->children;
    out->count = root->child_count;
    const struct column *rest = column_find(root, bytes_of_string(COLUMN_REST));
    out->rest = rest != NULL && rest->type == COLUMN_STRING && rest->length == 0 ? rest : NULL;
    return STATUS_OK;
}

/* NULL for an empty text, too. */
static const char *copy_option(struct arena *arena, const char *text)
{
    return text == NULL || text[0] == '\0'
               ? NULL
               : (const char *)arena_copy(arena, bytes_of_string(text)).data;
}

enum status columns_parse(const char *text, struct columns *out, struct error *error)
{
    return columns_parse_with(text, &(struct column_options){0}, out, error);
}

enum status columns_parse_with(const char *text, const struct column_options *options,
                               struct columns *out, struct error *error)
{
    struct columns columns = {.is_case_sensitive = options->is_case_sensitive,
                              .converts_dots = options->converts_dots,
                              .encodes_bytes = options->encodes_bytes,
                              .is_debezium = options->is_debezium};
    struct parser p = {.at = text, .arena = &columns.arena, .error = error};
    p.options.members = copy_option(p.arena, options->members);
    p.options.time_formats = copy_option(p.arena, options->time_formats);
    p.options.time_units = columns.time_units = time_units_keep(options->time_units);
    enum status status = p.arena->failed ? no_memory(&p) : parse_row(&p, &columns);
    if (status == STATUS_OK && options->evolves) {
        columns.evolves = true;
        columns_link_siblings(&columns);
    }
    if (status == STATUS_OK && out != NULL) {
        *out = columns;
    } else {
        columns_release(&columns);
    }
    return status;
}

bool columns_are_valid(const char *text)
{
    return columns_parse(text, NULL, NULL) == STATUS_OK;
}

void columns_release(struct columns *columns)
{
    time_units_drop(columns->time_units);
    arena_release(&columns->arena);
    *columns = (struct columns){0};
}

const char *column_type_text(const struct column *column, char out[COLUMN_TYPE_BYTES])
{
    size_t at = 0;
    while (types[at].type != column->type) {
        at++;
    }
    if (column->type == COLUMN_DECIMAL) {
        (void)snprintf(out, COLUMN_TYPE_BYTES, "decimal(%u,%u)", column->precision, column->scale);
    } else if (column->variant == COLUMN_TIME || column->variant == COLUMN_UUID) {
        (void)snprintf(out, COLUMN_TYPE_BYTES, column->variant == COLUMN_TIME ? "time" : "uuid");
    } else if (column->variant == COLUMN_FIXED) {
        (void)snprintf(out, COLUMN_TYPE_BYTES, "fixed[%u]", column->length);
    } else if (column->length > 0) {
        (void)snprintf(out, COLUMN_TYPE_BYTES, "varchar(%u)", column->length);
    } else {
        (void)snprintf(out, COLUMN_TYPE_BYTES, "%s", types[at].name);
    }
    return out;
}

enum status column_write_name(struct bytes name, char quote, struct buf *out)
{
    for (size_t i = 0; i < name.size && quote == '\0'; i++) {
        bool is_plain = name.data[i] < 0x80 && (isalnum(name.data[i]) != 0 || name.data[i] == '_');
        quote = is_plain ? '\0' : '`';
    }
    if (buf_reserve(out, 2 * name.size + 2) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    out->data[out->size] = (uint8_t)quote;
    out->size += quote != '\0';
    for (size_t i = 0; i < name.size; i++) {
        out->data[out->size] = out->data[out->size + 1] = name.data[i];
        out->size += name.data[i] == (uint8_t)quote ? 2 : 1;
    }
    out->data[out->size] = (uint8_t)quote;
    out->size += quote != '\0';
    return STATUS_OK;
}
