/* What columns a sample of records has. Later records will have longer texts and other numbers, so
 * each column gets the widest type of its kind. */
#include "lib/sql/record/discover.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/debezium.h"
#include "lib/record/file/file.h"
#include "lib/record/file/objects.h"
#include "lib/record/infer.h"
#include "lib/sql/record/internal.h"
#include "lib/sql/record/stated.h"

enum { COLUMNS_MAX = 800, NESTED_MAX = 8, LINES_MAX = 200, FURTHER_BYTES_MAX = 32 << 20 };

struct sample {
    struct arena *arena;
    struct infer *json;
    struct inferred fields[COLUMNS_MAX]; /* of CSV */
    size_t field_count;
    struct bytes delimiter;
    struct bytes header;               /* the first line of a record that looks like one */
    struct inferred rows[COLUMNS_MAX]; /* the fields of all other lines */
    bool has_rows_below_header;        /* in the same record */
    bool has_gzip, has_debezium, is_cut_short;
    bool is_declaration;    /* the columns are proposed to a person, and need not be those of 1.0 */
    bool is_of_period;      /* see sample_cover_period() */
    struct sample *further; /* only for the types of columns that have no value here; or NULL */
    size_t bytes;           /* of its records, unpacked */
    struct stated_sample stated;
    /* What sample_columns() has made of them: */
    struct record_column columns[COLUMNS_MAX];
    const struct inferred *values[COLUMNS_MAX];
    size_t count;
};

struct sample *sample_new(struct arena *arena)
{
    struct sample *sample = arena_take(arena, sizeof(*sample));
    if (!sample || !(sample->json = infer_paths(arena))) {
        return NULL;
    }
    sample->arena = arena;
    return sample;
}

/* ---- records ---- */

/* Objects one after another, or in an array. */
static void see_json(struct sample *sample, struct json_reader *json)
{
    struct bytes object;
    (void)json_take(json, '[');
    for (int i = 0; i < LINES_MAX && scan_value(json, &object); i++) {
        sample->arena->failed |= infer_add(sample->json, object) != STATUS_OK;
        (void)json_take(json, ',');
    }
}

/* Whether the record begins with the sample's header, which the first such line becomes. */
static bool see_header(struct sample *sample, struct csv csv)
{
    struct bytes line = csv.rest, ignored;
    for (bool is_last = false; !is_last;) {
        (void)csv_next(&csv, &ignored, &is_last);
    }
    line.size -= csv.rest.size;
    if (sample->header.size == 0 && utf8_is_valid(line) && file_guess(line)) {
        sample->header = arena_copy(sample->arena, line);
        sample->has_rows_below_header = csv_next_line(&csv);
    }
    return bytes_equal(line, sample->header);
}

static void see_csv(struct sample *sample, struct bytes record)
{
    struct csv csv = {.rest = record, .delimiter = sample->delimiter, .arena = sample->arena};
    for (int line = 0; line < LINES_MAX && csv_next_line(&csv); line++) {
        bool is_last = false, is_header = line == 0 && see_header(sample, csv);
        for (size_t i = 0; !is_last; i++) {
            struct bytes text;
            (void)csv_next(&csv, &text, &is_last);
            if (i < COLUMNS_MAX) {
                sample->field_count += i == sample->field_count;
                inferred_add_field(&sample->fields[i], text);
                inferred_add_field(&sample->rows[i], is_header ? bytes_of("", 0) : text);
            }
        }
    }
}

/* The one that gives the first line the most fields; {NULL, 0}: it has but one. Where a comma gives
 * as many as another one, it stands in a number or a text. */
static struct bytes delimiter_of(struct sample *sample, struct bytes record)
{
    static const char delimiters[] = "\t;|,";
    struct bytes best = {0};
    size_t most = 1;
    for (const char *delimiter = delimiters; *delimiter; delimiter++) {
        struct csv csv = {
            .rest = record, .delimiter = bytes_of(delimiter, 1), .arena = sample->arena};
        size_t count = 0;
        for (bool is_last = !csv_next_line(&csv); !is_last; count++) {
            struct bytes ignored;
            (void)csv_next(&csv, &ignored, &is_last);
        }
        if (count > most) {
            most = count;
            best = csv.delimiter;
        }
    }
    return best;
}

void sample_add(struct sample *sample, struct bytes record)
{
    AUTO(buf_release) struct buf room = {0};
    if (record_unpack(&record, &room, NULL) != STATUS_OK || record.size == 0) {
        return;
    }
    record = utf8_unmarked(record);
    sample->bytes += record.size;
    sample->has_gzip |= room.size > 0;
    sample->has_debezium |= debezium_is_event(record);
    struct json_reader json = {record.data, record.data + record.size, sample->arena, 0,
                               JSON_DEPTH_MAX};
    struct json_reader ahead = json;
    (void)json_take(&ahead, '[');
    if (sample->field_count == 0 && (json_peek(&ahead) == '{' || json_take(&ahead, ']'))) {
        see_json(sample, &json);
        return;
    }
    if (infer_counts(sample->json).objects == 0 && sample->field_count == 0) {
        sample->delimiter = delimiter_of(sample, record);
    }
    if (sample->delimiter.size > 0) {
        see_csv(sample, record);
    }
}

void sample_add_decoded(struct sample *sample, const struct decoded_record *record)
{
    struct json_reader json = scan_of(record->value, sample->arena);
    stated_add(&sample->stated, record, sample->arena);
    if ((!record->value_schema || record->value_schema->columns.size == 0) &&
        json_peek(&json) == '{') {
        sample->stated.lacks_types = true;
        see_json(sample, &json);
    }
}

/* ---- columns without a value ---- */

/* NULL: there is no such field, or no object. */
static const struct inferred *field_named(const struct inferred *object, struct bytes name)
{
    const struct inferred *field = object ? object->fields : NULL;
    while (field && !bytes_equal(field->name, name)) {
        field = field->next;
    }
    return field;
}

static const struct inferred *further_root(const struct sample *sample)
{
    return sample->further ? infer_root(sample->further->json) : NULL;
}

static const struct inferred *further_field(const struct sample *sample, size_t i)
{
    return sample->further ? &sample->further->rows[i] : NULL;
}

static bool lacks_value(const struct inferred *values, const struct inferred *further)
{
    bool lacks = values->seen == 0 && (!further || further->seen == 0);
    for (const struct inferred *field = values->fields; field && !lacks; field = field->next) {
        lacks = lacks_value(field, field_named(further, field->name));
    }
    return lacks;
}

bool sample_has_empty_column(const struct sample *sample)
{
    bool has = false;
    for (size_t i = 0; i < sample->field_count; i++) {
        has |= lacks_value(&sample->rows[i], further_field(sample, i));
    }
    for (const struct inferred *f = infer_root(sample->json)->fields; f && !has; f = f->next) {
        has = lacks_value(f, field_named(further_root(sample), f->name));
    }
    return has;
}

bool sample_is_full(const struct sample *sample)
{
    return sample->is_cut_short || sample->arena->failed ||
           (sample->further && sample->further->bytes >= FURTHER_BYTES_MAX);
}

void sample_cut_short(struct sample *sample)
{
    sample->is_cut_short = true;
}

void sample_add_further(struct sample *sample, struct bytes record)
{
    sample->further = sample->further ? sample->further : sample_new(sample->arena);
    if (sample->further && !sample_is_full(sample)) {
        sample->further->delimiter = sample->delimiter;
        sample->further->field_count = sample->field_count;
        sample_add(sample->further, record);
    }
}

/* Only numbers would compare wrongly as text, so other columns keep the type that they had in 1.0. */
static const struct inferred *deciding_values(const struct inferred *values,
                                              const struct inferred *further)
{
    return values->seen == 0 && further && inferred_kind(further) == SEEN_NUMBER ? further : values;
}

/* ---- columns ---- */

void sample_cover_period(struct sample *sample)
{
    sample->is_of_period = true;
}

/* Letters, digits and _, no digit first, at most 100; what is left behind COL_ else. */
static struct bytes good_name(struct sample *sample, struct bytes name)
{
    char plain[101];
    size_t size = 0;
    if (sample->is_declaration && name.size > 0 && name.size < sizeof(plain) &&
        !json_has_controls(name)) {
        return name;
    }
    for (size_t i = 0; i < name.size && size < 96; i++) {
        uint8_t c = name.data[i], lower = c | 0x20;
        bool is_good = (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '_';
        plain[size] = (char)c;
        size += is_good;
    }
    if (size == 0) {
        return arena_format(sample->arena, "COL_%zu", sample->count + 1);
    }
    bool is_same = size == name.size && !(plain[0] >= '0' && plain[0] <= '9');
    return is_same ? name : arena_format(sample->arena, "COL_%.*s", (int)size, plain);
}

/* Arrays and objects are text. */
static struct type scalar_type(const struct inferred *values)
{
    enum seen kind = inferred_kind(values);
    /* Beyond 64 bits it is an identifier, as a rule: as a DOUBLE it would equal its neighbours. */
    if (kind != SEEN_NUMBER || values->is_beyond_64_bits) {
        return kind == SEEN_BOOLEAN     ? type_of(TYPE_BOOLEAN)
               : kind == SEEN_DATE      ? type_of(TYPE_DATE)
               : kind == SEEN_TIMESTAMP ? type_of(TYPE_TIMESTAMP)
                                        : type_string();
    }
    bool is_bigint = values->seen == SEEN_INTEGER && !values->is_beyond_bigint;
    /* Sums of a NUMBER would lose digits of such large ones. */
    return type_of(values->is_beyond_53_bits != is_bigint ? TYPE_NUMBER
                   : is_bigint                            ? TYPE_BIGINT
                                                          : TYPE_DOUBLE);
}

/* Among many records, some have "12.5" for 12.5, or "" for null. The column's type reads those too. */
static struct type column_type(const struct sample *sample, const struct inferred *values)
{
    struct inferred typed = *values;
    if (sample->is_of_period && !values->has_words) {
        typed.seen &= values->seen & SEEN_NUMBER ? ~(unsigned)SEEN_STRING : ~0U;
        typed.has_other_text = false;
    }
    return typed.has_other_text ? type_string() : scalar_type(&typed);
}

bool sample_has_numbers_as_text(const struct sample *sample, size_t column)
{
    return (sample->values[column]->seen & SEEN_NUMBER) && sample->values[column]->has_words;
}

static void add_column(struct sample *sample, struct bytes name, struct bytes path,
                       const struct inferred *values)
{
    size_t i = sample->count;
    for (size_t k = 0; k < i && name.data; k++) {
        if (bytes_equal(sample->columns[k].name, name)) {
            name = arena_format(sample->arena, "%.*s_%zu", NAME_ARGUMENTS(name), i + 1);
            k = (size_t)-1;
        }
    }
    sample->columns[i] =
        (struct record_column){.name = name, .path = path, .type = column_type(sample, values)};
    sample->values[sample->count++] = values;
}

/* Members of objects within are columns, too. `outer` is the object's name. */
static void add_members(struct sample *sample, const struct inferred *object,
                        const struct inferred *further, struct bytes outer, struct bytes path,
                        unsigned depth)
{
    for (const struct inferred *field = object->fields;
         field && sample->count < COLUMNS_MAX && !sample->arena->failed; field = field->next) {
        const char *member = (const char *)field->name.data;
        bool is_plain = !strpbrk(member, ".[") && !strchr("'\"", *member);
        const char *quote = is_plain ? "" : strchr(member, '\'') ? "\"" : "'";
        struct bytes below =
            arena_format(sample->arena, "%s%s%s%s%s%s", (const char *)path.data,
                         is_plain ? "." : "[", quote, member, quote, is_plain ? "" : "]");
        struct bytes name = good_name(sample, field->name);
        const struct inferred *same = field_named(further, field->name);
        if (depth > 0) {
            name = arena_format(sample->arena, "%.*s.%.*s", (int)outer.size,
                                (const char *)outer.data, NAME_ARGUMENTS(name));
        }
        if (field->seen != SEEN_OBJECT || field->has_null || depth == NESTED_MAX) {
            add_column(sample, name, below, deciding_values(field, same));
        }
        if (depth < NESTED_MAX) {
            add_members(sample, field, same, name, below, depth + 1);
        }
    }
}

/* A line of names is a header if one of them stands above numbers or times, and is no mere NA. */
static bool has_header_line(struct sample *sample)
{
    struct csv csv = {
        .rest = sample->header, .delimiter = sample->delimiter, .arena = sample->arena};
    bool has_typed = false, is_last = sample->header.size == 0;
    for (size_t i = 0; !is_last && i < sample->field_count; i++) {
        struct bytes name;
        (void)csv_next(&csv, &name, &is_last);
        has_typed |= inferred_kind(&sample->rows[i]) != inferred_kind(&sample->fields[i]) &&
                     !file_means_null(name);
    }
    return has_typed;
}

size_t sample_columns(struct sample *sample, struct record_format *out_format,
                      struct record_column **out)
{
    *out_format = (struct record_format){.kind = sample->field_count > 0 ? RECORD_CSV : RECORD_JSON,
                                         .delimiter = sample->delimiter,
                                         .has_gzip = sample->has_gzip};
    *out = sample->columns;
    sample->count = 0;
    bool has_names = (sample->is_declaration || sample->has_gzip) && has_header_line(sample),
         is_last = !has_names;
    struct csv header = {
        .rest = sample->header, .delimiter = sample->delimiter, .arena = sample->arena};
    out_format->has_header = has_names && sample->has_rows_below_header;
    for (size_t i = 0; i < sample->field_count; i++) {
        struct bytes name = {0};
        if (!is_last) {
            (void)csv_next(&header, &name, &is_last);
        }
        add_column(sample, good_name(sample, name), bytes_of(NULL, 0),
                   deciding_values(has_names ? &sample->rows[i] : &sample->fields[i],
                                   further_field(sample, i)));
    }
    add_members(sample, infer_root(sample->json), further_root(sample), bytes_of("", 0),
                bytes_of_string("$"), 0);
    if (sample->count == 0) { /* nothing fits: the record is a text */
        add_column(sample, bytes_of_string("RECORD"), bytes_of_string("$"), sample->fields);
    }
    return sample->arena->failed ? 0 : sample->count;
}

/* ---- the declaration ---- */

static void print(struct buf *out, struct bytes text)
{
    status_ignore(buf_append(out, text.data, text.size),
                  "what is printed is cut when memory is short");
}

/* As a literal or a name of SQL. */
static void print_quoted(struct buf *out, const char *before, struct bytes text, uint8_t quote)
{
    print(out, bytes_of_string(before));
    print(out, bytes_of(&quote, 1));
    for (size_t i = 0; i < text.size; i++) {
        print(out, bytes_of(text.data + i, 1));
        print(out, bytes_of(&quote, text.data[i] == quote));
    }
    print(out, bytes_of(&quote, 1));
}

static void print_type(struct buf *out, const struct inferred *values)
{
    enum { FIELDS_MAX = 100 };
    enum seen kind = inferred_kind(values);
    char name[TYPE_TEXT_BYTES] = ">";
    if (kind == SEEN_ARRAY) {
        print(out, bytes_of_string("ARRAY<"));
        print_type(out, values->element);
    } else if (kind != SEEN_OBJECT) {
        type_print(scalar_type(values), name);
    } else if (values->is_map || values->field_count > FIELDS_MAX) {
        print(out, bytes_of_string("MAP<VARCHAR, VARCHAR"));
    } else {
        for (const struct inferred *field = values->fields; field; field = field->next) {
            print_quoted(out, field == values->fields ? "ROW<" : ", ", field->name, '"');
            print(out, bytes_of(" ", 1));
            print_type(out, field);
        }
    }
    print(out, bytes_of_string(name));
}

struct bytes sample_declared_type(struct sample *sample, size_t column)
{
    struct buf text = {0};
    print_type(&text, sample->values[column]);
    struct bytes copy = arena_copy(sample->arena, buf_bytes(&text));
    buf_release(&text);
    return copy;
}

struct bytes sample_typed_arrays(struct sample *sample)
{
    enum { ARRAYS_MAX = 8 }; /* a text has a limited number of nested types */
    AUTO(buf_release) struct buf text = {0};
    for (size_t i = 0, count = 0; i < sample->count && count < ARRAYS_MAX; i++) {
        const struct inferred *values = sample->values[i], *element = values->element;
        if (inferred_kind(values) != SEEN_ARRAY ||
            (inferred_kind(element) != SEEN_NUMBER &&
             (inferred_kind(element) != SEEN_OBJECT || element->field_count < 2))) {
            continue;
        }
        struct bytes name = arena_format(sample->arena, "%s" TYPED_ARRAY_SUFFIX,
                                         (const char *)sample->columns[i].name.data);
        print_quoted(&text, count++ > 0 ? ", " : "", name, '"');
        print(&text, bytes_of(" ", 1));
        print_type(&text, values);
        print_quoted(&text, " MAPPING ", sample->columns[i].path, '\'');
    }
    return arena_copy(sample->arena, buf_bytes(&text));
}

/* The columns of JSON without a schema get the types of their values. */
const struct stated_sample *sample_stated(struct sample *sample)
{
    struct stated_sample *stated = &sample->stated;
    for (const struct inferred *field = infer_root(sample->json)->fields;
         stated->lacks_types && field; field = field->next) {
        AUTO(buf_release) struct buf type = {0};
        print_type(&type, field);
        stated_add_inferred(stated, field->name, buf_bytes(&type), sample->arena);
    }
    return stated->records > 0 ? stated : NULL;
}

void sample_print(struct sample *sample, struct bytes input, struct bytes stream, struct buf *out)
{
    struct record_format format;
    struct record_column *columns;
    sample->is_declaration = true;
    size_t count = sample_columns(sample, &format, &columns);
    if (sample->has_debezium) {
        print(
            out,
            bytes_of_string(
                "-- These are Debezium's events. For the rows themselves, write CREATE TABLE with the\n-- columns of \"after\", a PRIMARY KEY, and WITH ('format' = 'debezium-json').\n"));
    } else if (has_header_line(sample) && !format.has_header) {
        print(
            out,
            bytes_of_string(
                "-- The header line is a record, and will be an error. weir put --rows avoids that.\n"));
    }
    print(out, arena_format(sample->arena, "CREATE OR REPLACE INPUT \"%.*s\" (\n",
                            NAME_ARGUMENTS(input)));
    for (size_t i = 0; i < count; i++) {
        print_quoted(out, "    ", columns[i].name, '"');
        print(out, bytes_of(" ", 1));
        print_type(out, sample->values[i]);
        if (columns[i].path.size > 0) {
            print_quoted(out, " MAPPING ", columns[i].path, '\'');
        }
        print(out, bytes_of_string(i + 1 < count ? ",\n" : "\n"));
    }
    print_quoted(out, ") FROM STREAM ", stream, '\'');
    print(out, bytes_of_string(format.kind == RECORD_CSV ? " FORMAT CSV" : " FORMAT JSON"));
    print(out, bytes_of_string(format.has_gzip ? " GZIP" : ""));
    print(out, bytes_of_string(format.has_header ? " HEADER" : ""));
    if (format.delimiter.size > 0 && format.delimiter.data[0] != ',') {
        print_quoted(out, " COLUMN DELIMITER ",
                     format.delimiter.data[0] == '\t' ? bytes_of("\\t", 2) : format.delimiter,
                     '\'');
    }
    print(out, bytes_of_string(";\n"));
}
