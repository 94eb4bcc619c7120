/* Each step notes what it wants of each column, writes the text of all columns anew, and parses that. */
#include "lib/record/evolve.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/clauses.h"
#include "base/text.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/record/times.h"
#include "lib/record/widen.h"

/* Of one column. */
struct wish {
    const struct column *stated;
    struct inferred added;    /* of a struct: its members without a field */
    struct inferred outgrown; /* numbers that a number cannot take, or times that a date cannot */
    bool needs_string;        /* it cannot take some other value */
    bool has_infinity;        /* as a time, which only a database reads */
};

/* The path of a column that is added. */
struct claim {
    struct bytes path;
    bool is_nested;
    const struct claim *next;
};

struct evolve_notes {
    const struct claim *claims;
    struct wish *wishes; /* by a column's number */
    bool *is_key;
    struct infer *infer;
    struct row_reader reader;
    struct arena arena;
    size_t total;     /* of the columns, with those that are added */
    size_t total_max; /* for new fields */
    bool keeps_types; /* the stated ones are only guesses */
    bool has_changed;
    struct buf text;
};

static void drop_notes(struct evolution *e)
{
    if (e->notes != NULL) {
        infer_free(e->notes->infer);
        row_reader_release(&e->notes->reader);
        arena_release(&e->notes->arena);
        buf_release(&e->notes->text);
        free(e->notes);
        e->notes = NULL;
    }
}

void evolution_release(struct evolution *e)
{
    drop_notes(e);
    columns_release(&e->own);
    buf_release(&e->text);
}

static bool open_notes(struct evolution *e)
{
    struct evolve_notes *n = e->notes = calloc(1, sizeof(*n));
    if (n == NULL) {
        return false;
    }
    n->wishes = arena_take(&n->arena, (e->columns->total + 1) * sizeof(*n->wishes));
    n->is_key = arena_take(&n->arena, e->columns->count + 1);
    n->infer = infer_new();
    n->total = e->columns->total - (e->columns->total > 0);
    n->total_max = EVOLVE_COLUMNS_MAX;
    if (n->arena.failed || n->infer == NULL) {
        drop_notes(e);
    }
    return e->notes != NULL;
}

/* ---- types ---- */

static struct column type_for_stated(struct evolution *e, const struct column *column,
                                     const struct column *stated)
{
    struct column type = *column;
    char from[COLUMN_TYPE_BYTES], to[COLUMN_TYPE_BYTES];
    if (e->notes->keeps_types || widen_for_stated(&type, stated)) {
        return type;
    }
    if (e->conflict.status == STATUS_OK) {
        (void)error_set(&e->conflict, STATUS_INVALID, "column %.80s" EVOLVE_CONFLICT "%s to %s",
                        (const char *)column->path.data, column_type_text(column, from),
                        column_type_text(stated, to));
    }
    if (e->rules.target != EVOLVE_DATABASE || column->type == COLUMN_STRING ||
        column_is_nested(column) ||
        (column->type == COLUMN_TIMESTAMP && stated->type == COLUMN_DATE)) {
        return type;
    }
    return column_is_number(column) && column_is_number(stated) ? widen_to_decimal()
           : column->type == COLUMN_DATE && stated->type == COLUMN_TIMESTAMP
               ? *stated
               : (struct column){.type = COLUMN_STRING};
}

static bool is_key_column(const struct evolution *e, const struct column *column)
{
    return column->parent->number == 0 && e->notes->is_key[column - column->parent->children];
}

/* A key has no siblings, so it is left to the database to say why it cannot change. */
static bool has_fixed_type(const struct evolution *e, const struct column *column)
{
    return column->parent->number == 0 && !is_key_column(e, column) &&
           (e->facts[column - column->parent->children] & EVOLVE_IS_FIXED) != 0;
}

static struct column type_for_values(const struct evolution *e, const struct column *column,
                                     struct wish *wish)
{
    struct column type = *column;
    bool is_database = e->rules.target == EVOLVE_DATABASE;
    if (is_database && (wish->has_infinity || (wish->needs_string && is_key_column(e, column)))) {
        return (struct column){.type = COLUMN_STRING};
    }
    if (wish->outgrown.seen == 0) {
        return type;
    }
    if ((!is_database || column_is_integer(column)) && widen_for_values(&type, &wish->outgrown)) {
        wish->outgrown.seen = 0;
        return type;
    }
    return !is_database ? type
                        : (struct column){.type = column->type == COLUMN_DATE ? COLUMN_TIMESTAMP
                                                                              : COLUMN_DOUBLE};
}

/* ---- the text ---- */

struct printer {
    struct evolution *evolution; /* NULL: the columns are written as they are */
    struct buf *out;
    bool *failed;
};

static void print_bytes(struct printer p, struct bytes text)
{
    *p.failed = *p.failed || buf_append(p.out, text.data, text.size) != STATUS_OK;
}

static void print_text(struct printer p, const char *text)
{
    print_bytes(p, bytes_of_string(text));
}

/* In the quotes that give it the case of `like`, which may be NULL. */
static void print_name(struct printer p, struct bytes name, const struct column *like)
{
    char quote = '\0';
    for (size_t i = 0; like != NULL && like->name[i] != '\0' && quote != '"'; i++) {
        quote = isupper((uint8_t)like->name[i]) != 0            ? '"'
                : isupper((uint8_t)like->database_name[i]) != 0 ? '`'
                                                                : quote;
    }
    *p.failed = *p.failed || column_write_name(name, quote, p.out) != STATUS_OK;
}

static void print_scalar(struct printer p, struct column type)
{
    char text[COLUMN_TYPE_BYTES];
    bool is_local = type.variant == COLUMN_LOCAL;
    type.length = type.type == COLUMN_STRING ? type.length : 0;
    type.variant = COLUMN_PLAIN;
    print_text(p, is_local ? "timestamp_ntz"
                  : type.type == COLUMN_TIMESTAMP && type.precision == 3
                      ? "timestamp(3)"
                      : column_type_text(&type, text));
}

static void begin_field(struct printer p, const struct column *parent, struct bytes name,
                        const struct column *like)
{
    bool is_top = parent == NULL || parent->number == 0;
    bool is_first = p.out->size == 0 || p.out->data[p.out->size - 1] == '<';
    print_text(p, is_first ? "" : is_top ? ", " : ",");
    print_name(p, name, like);
    print_text(p, is_top ? " " : ":");
}

static bool begins_path(struct bytes head, struct bytes path)
{
    return path.size > head.size && path.data[head.size] == '.' &&
           memcmp(path.data, head.data, head.size) == 0;
}

/* Iceberg refuses a schema that has both a column `a.b` and a struct `a` with a field `b`. The fields of a
 * new struct are not looked at. False: the path may be taken. */
static bool claim_path(struct evolution *e, const struct column *parent, struct bytes name,
                       bool is_nested)
{
    struct evolve_notes *n = e->notes;
    struct claim *claim = arena_take(&n->arena, sizeof(*claim));
    struct bytes path =
        arena_format(&n->arena, "%s%s%.*s", (const char *)parent->path.data,
                     parent->number == 0 ? "" : ".", (int)name.size, (const char *)name.data);
    bool is_free = !n->arena.failed;
    for (size_t i = 1; is_free && i < e->columns->total; i++) {
        struct bytes other = e->columns->all[i]->path;
        is_free = !names_match(path, other) && !(is_nested && begins_path(path, other));
    }
    for (const struct claim *c = n->claims; is_free && c != NULL; c = c->next) {
        is_free = !names_match(path, c->path) && !(is_nested && begins_path(path, c->path)) &&
                  !(c->is_nested && begins_path(c->path, path));
    }
    if (is_free) {
        *claim = (struct claim){path, is_nested, n->claims};
        n->claims = claim;
    }
    return is_free;
}

/* If so, it counts as added. `size` is the number of its columns, with nested ones. */
static bool admits(struct evolution *e, const struct column *parent, struct bytes name, size_t size,
                   size_t total_max)
{
    bool is_top = parent == NULL || parent->number == 0;
    if (name.size >= COLUMN_NAME_BYTES || e->notes->total + size > total_max ||
        (parent != NULL && column_find(parent, name) != NULL) ||
        (is_top && e->rules.forbids != NULL && e->rules.forbids(e->rules.context, name)) ||
        (e->rules.target == EVOLVE_TABLE && parent != NULL && !e->notes->keeps_types &&
         !claim_path(e, parent, name, size > 1))) {
        return false;
    }
    e->notes->total += size;
    e->notes->has_changed = true;
    return true;
}

/* False: its name is taken, or too long. */
static bool print_sibling(struct printer p, const struct column *field, struct column type)
{
    struct evolve_notes *n = p.evolution->notes;
    struct bytes name = arena_format(&n->arena, "%s%s", (const char *)field->spelling.data,
                                     column_sibling_suffix(type.type));
    for (const struct inferred *added = n->wishes[field->parent->number].added.fields;
         added != NULL; added = added->next) {
        name.size = names_match(added->name, name) ? 0 : name.size;
    }
    if (name.size == 0 || !admits(p.evolution, field->parent, name, 1, COLUMNS_MAX)) {
        return false;
    }
    const char *path = (const char *)field->path.data;
    struct bytes clause =
        arena_format(&n->arena, "%s%s beside %s", path, column_sibling_suffix(type.type), path);
    clauses_add(p.evolution->notices.siblings, NOTICE_BYTES,
                clause.size > 0 ? (const char *)clause.data : "");
    begin_field(p, field->parent, name, field);
    print_scalar(p, type);
    return true;
}

static void print_siblings(struct printer p, const struct column *field)
{
    const struct evolve_notes *n = p.evolution->notes;
    const struct wish *wish = &n->wishes[field->number];
    bool needs_string = wish->needs_string;
    if (is_key_column(p.evolution, field)) {
        return;
    }
    if (wish->outgrown.seen != 0 &&
        (p.evolution->rules.target != EVOLVE_DATABASE || has_fixed_type(p.evolution, field))) {
        struct column type = widen_to_sibling(field, &wish->outgrown);
        needs_string |= type.type == COLUMN_STRING || !print_sibling(p, field, type);
    }
    if (needs_string) {
        (void)print_sibling(p, field, (struct column){.type = COLUMN_STRING});
    }
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static size_t size_of_column(const struct column *column)
{
    size_t size = 1;
    for (size_t i = 0; i < column->child_count; i++) {
        size += size_of_column(&column->children[i]);
    }
    return size;
}

static size_t size_of_inferred(const struct inferred *values)
{
    enum seen kind = inferred_kind(values);
    size_t size = kind == SEEN_ARRAY ? 1 + size_of_inferred(values->element) : 1;
    if (kind == SEEN_OBJECT && values->is_map) {
        return 3;
    }
    for (const struct inferred *f = values->fields; kind == SEEN_OBJECT && f != NULL; f = f->next) {
        size += size_of_inferred(f);
    }
    return size;
}

static void print_type(struct printer p, const struct column *column);

/* `parent` is NULL for the row of a table without columns. */
static void print_new_fields(struct printer p, const struct column *parent)
{
    struct evolution *e = p.evolution;
    const struct wish *wish = &e->notes->wishes[parent != NULL ? parent->number : 0];
    bool is_top = parent == NULL || parent->number == 0;
    size_t count = parent != NULL ? parent->child_count : 0;
    for (size_t i = 0; wish->stated != NULL && i < wish->stated->child_count; i++) {
        const struct column *field = &wish->stated->children[i];
        if (admits(e, parent, field->spelling, size_of_column(field), e->notes->total_max)) {
            begin_field(p, parent, field->spelling, field);
            print_type((struct printer){NULL, p.out, p.failed}, field);
        }
    }
    for (const struct inferred *f = wish->added.fields; f != NULL; f = f->next) {
        if (!inferred_is_empty(f) && (is_top || count++ < EVOLVE_FIELDS_MAX) &&
            admits(e, parent, f->name, size_of_inferred(f), e->notes->total_max)) {
            begin_field(p, parent, f->name, NULL);
            *p.failed |=
                inferred_write_type(f, e->rules.target != EVOLVE_FILES, p.out) != STATUS_OK;
        }
    }
}

static void print_fields(struct printer p, const struct column *parent)
{
    for (size_t i = 0; i < parent->child_count; i++) {
        begin_field(p, parent->number == 0 ? NULL : parent, parent->children[i].spelling,
                    &parent->children[i]);
        print_type(p, &parent->children[i]);
    }
    for (size_t i = 0; p.evolution != NULL && i < parent->child_count; i++) {
        print_siblings(p, &parent->children[i]);
    }
    if (p.evolution != NULL) {
        print_new_fields(p, parent);
    }
}

static struct column choose_type(struct evolution *e, const struct column *column)
{
    struct wish *wish = &e->notes->wishes[column->number];
    if (has_fixed_type(e, column) && !wish->has_infinity) {
        return *column;
    }
    struct column type = wish->stated != NULL ? type_for_stated(e, column, wish->stated)
                                              : type_for_values(e, column, wish);
    bool is_changed = type.type != column->type || type.precision != column->precision ||
                      type.scale != column->scale ||
                      (e->rules.target == EVOLVE_DATABASE && wish->outgrown.seen != 0);
    e->notes->has_changed |= is_changed;
    if (is_changed && column->parent->number == 0 && !wish->has_infinity) {
        e->facts[column - column->parent->children] |= EVOLVE_IS_WIDENED;
    }
    return type;
}

static void print_type(struct printer p, const struct column *column)
{
    struct column type = p.evolution != NULL ? choose_type(p.evolution, column) : *column;
    print_scalar(p, type);
    if (!column_is_nested(&type)) {
        return;
    }
    print_text(p, "<");
    for (size_t i = 0; column->type != COLUMN_STRUCT && i < column->child_count; i++) {
        print_text(p, i > 0 ? "," : "");
        /* Iceberg allows no change of a map's key. */
        bool is_fixed = column->type == COLUMN_MAP && i == 0;
        print_type((struct printer){is_fixed ? NULL : p.evolution, p.out, p.failed},
                   &column->children[i]);
    }
    if (column->type == COLUMN_STRUCT) {
        print_fields(p, column);
    }
    print_text(p, ">");
}

/* What the text cannot say. */
static void keep_variants(const struct column *from, struct column *to, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (from[i].type == to[i].type) {
            to[i].variant = from[i].variant;
            to[i].length = from[i].length;
            keep_variants(from[i].children, to[i].children, from[i].child_count);
        }
    }
}

static void match_stated(struct evolve_notes *n, const struct column *column,
                         const struct column *stated)
{
    bool is_alike = column->type == stated->type;
    n->wishes[column->number].stated = stated;
    for (size_t i = 0; is_alike && i < stated->child_count; i++) {
        const struct column *part = column->type == COLUMN_STRUCT
                                        ? column_find(column, stated->children[i].spelling)
                                        : &column->children[i];
        if (part != NULL) {
            match_stated(n, part, &stated->children[i]);
        }
    }
    if (!is_alike && column->type == COLUMN_STRUCT) { /* its children are not fields to add */
        struct column *bare = arena_take(&n->arena, sizeof(*bare));
        n->wishes[column->number].stated = bare;
        if (bare != NULL) {
            *bare = *stated;
            bare->child_count = 0;
        }
    }
}

/* NOLINTEND(misc-no-recursion) */

enum status column_write(const struct column *column, struct buf *out)
{
    bool failed = false;
    const struct printer p = {.out = out, .failed = &failed};
    begin_field(p, NULL, column->spelling, column);
    print_type(p, column);
    return failed ? STATUS_NO_MEMORY : STATUS_OK;
}

enum status evolution_settle(struct evolution *e)
{
    struct evolve_notes *n = e->notes;
    if (n == NULL) {
        return STATUS_OK;
    }
    struct columns next = {0};
    const struct printer p = {e, &n->text, &n->arena.failed};
    for (size_t i = 0; i < e->columns->total; i++) {
        inferred_leave_out_untyped(&n->wishes[i].added);
    }
    if (e->columns->count > 0) {
        print_fields(p, e->columns->all[0]);
    } else {
        print_new_fields(p, NULL);
    }
    print_bytes(p, bytes_of("", 1));
    enum status status = n->arena.failed || infer_has_failed(n->infer) ? STATUS_NO_MEMORY
                         : !n->has_changed                             ? STATUS_INVALID
                                           : columns_parse_with((const char *)n->text.data,
                                                                &e->rules.options, &next, NULL);
    if (status == STATUS_OK) {
        keep_variants(e->columns->column, next.column, e->columns->count);
        columns_release(&e->own);
        buf_release(&e->text);
        e->changes++;
        e->own = next;
        e->columns = &e->own;
        e->text = n->text;
        n->text = (struct buf){0};
    }
    drop_notes(e);
    return status == STATUS_NO_MEMORY ? status : STATUS_OK;
}

/* ---- stated types ---- */

enum status evolution_apply(struct evolution *e, const struct columns *stated, size_t total_max,
                            bool keeps_types)
{
    if (stated->count == 0) {
        return STATUS_OK;
    }
    if (!open_notes(e)) {
        return STATUS_NO_MEMORY;
    }
    e->notes->total_max = total_max;
    e->notes->keeps_types = keeps_types;
    e->notes->wishes[0].stated = stated->all[0];
    if (e->columns->count > 0) {
        match_stated(e->notes, e->columns->all[0], stated->all[0]);
    }
    return evolution_settle(e);
}

/* ---- values ---- */

static void note_misfit(struct evolution *e, const struct column *field, struct bytes value)
{
    struct evolve_notes *n = e->notes;
    struct wish *wish = &n->wishes[field->number];
    struct json_reader json = scan_of(value, &n->reader.arena);
    bool is_quoted = value.data[0] == '"';
    int64_t us = 0;
    if (is_quoted ? scan_text(&json, &value) != STATUS_OK : !utf8_is_valid(value)) {
        return; /* no column can take it */
    }
    bool is_text = is_quoted && numeral_is_respelled(value, field->type == COLUMN_DECIMAL);
    value = scalar_trimmed(value);
    bool is_time = field->type == COLUMN_DATE || field->type == COLUMN_TIMESTAMP;
    if (column_is_number(field) && value.size > 0 && !is_text &&
        scalar_read_real(value, false, &(double){0}) == NULL) {
        inferred_add_number(&wish->outgrown, value);
    } else if (is_time && e->rules.target == EVOLVE_DATABASE &&
               (bytes_equal(value, bytes_of_string("infinity")) ||
                bytes_equal(value, bytes_of_string("-infinity")))) {
        wish->has_infinity = true;
    } else if (field->type == COLUMN_DATE && is_quoted && value.size > 0 &&
               times_read_timestamp(value, true, &us) == NULL) {
        wish->outgrown.seen |= SEEN_TIMESTAMP;
    } else {
        wish->needs_string |= field->type != COLUMN_STRING;
    }
}

static void note_stray(void *context, const struct row_stray *stray)
{
    struct evolution *e = context;
    struct evolve_notes *n = e->notes;
    if (stray->field != NULL) {
        note_misfit(e, stray->field, stray->value);
        return;
    }
    unsigned depth = 0;
    for (const struct column *above = stray->parent; above->parent != NULL; above = above->parent) {
        depth++;
    }
    infer_add_member(n->infer, &n->wishes[stray->parent->number].added, depth, stray->name,
                     stray->value);
}

static bool begin_reading(struct evolution *e)
{
    if (!open_notes(e)) {
        return false;
    }
    struct evolve_notes *n = e->notes;
    for (size_t i = 0; i < e->rules.key_count; i++) {
        const struct column *key = column_find(e->columns->all[0], e->rules.keys[i]);
        n->is_key[key != NULL ? (size_t)(key - e->columns->column) : e->columns->count] = true;
    }
    n->reader = (struct row_reader){.columns = e->columns,
                                    .is_key = e->rules.key_count > 0 ? n->is_key : NULL,
                                    .on_stray = note_stray,
                                    .context = e};
    return true;
}

enum status evolution_see(struct evolution *e, struct bytes record)
{
    enum status status = e->notes != NULL || begin_reading(e) ? STATUS_OK : STATUS_NO_MEMORY;
    while (status != STATUS_NOT_FOUND && status != STATUS_NO_MEMORY) {
        struct row row;
        status = row_read(&e->notes->reader, &record, &row, NULL);
        for (size_t i = 0; status == STATUS_OK && i < e->columns->count; i++) {
            e->facts[i] |= row.cells[i].member != NULL ? EVOLVE_IS_NAMED : 0;
        }
    }
    return status == STATUS_NO_MEMORY ? status : STATUS_OK;
}
