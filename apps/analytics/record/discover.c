/* What columns a sample of records has, with types that leave room: a heart rate that was 100 all
 * morning shall not fail at 150. */
#include "apps/analytics/record/internal.h"
#include "base/text.h"

enum { COLUMNS_MAX = 200, NESTED_MAX = 4, CSV_COLUMNS_MAX = 100 };

struct seen { /* of a member, or a field */
    struct bytes name, path;
    uint64_t largest; /* magnitude of whole numbers */
    size_t longest;   /* text, in bytes */
    bool has_text, has_number, has_fraction, has_time, has_boolean, has_other;
    bool has_plain_text; /* that is no time */
};

struct sample {
    struct arena *arena;
    struct seen columns[COLUMNS_MAX];
    size_t count, records, json, csv;
};

struct sample *sample_new(struct arena *arena)
{
    struct sample *sample = arena_take(arena, sizeof(*sample));
    if (sample) {
        sample->arena = arena;
    }
    return sample;
}

/* ---- records ---- */

static struct seen *seen_of(struct sample *sample, struct bytes name, struct bytes path)
{
    for (size_t i = 0; i < sample->count; i++) {
        if (bytes_equal(sample->columns[i].path, path)) {
            return &sample->columns[i];
        }
    }
    if (sample->count == COLUMNS_MAX) {
        return NULL;
    }
    struct seen *seen = &sample->columns[sample->count++];
    *seen = (struct seen){.name = arena_copy(sample->arena, name),
                          .path = arena_copy(sample->arena, path)};
    return seen;
}

static void see_number(struct seen *seen, struct bytes text)
{
    union cell value;
    bool is_whole = !memchr(text.data, '.', text.size) && !memchr(text.data, 'e', text.size) &&
                    !memchr(text.data, 'E', text.size);
    struct type from = type_of(TYPE_VARCHAR), whole = type_of(TYPE_BIGINT);
    is_whole = is_whole &&
               cell_convert(from, (union cell){.text = text}, whole, NULL, &value) == CONVERT_OK;
    seen->has_number = true;
    seen->has_fraction |= !is_whole;
    if (is_whole) {
        uint64_t size = value.integer < 0 ? 0 - (uint64_t)value.integer : (uint64_t)value.integer;
        seen->largest = size > seen->largest ? size : seen->largest;
    }
    seen->longest = text.size > seen->longest ? text.size : seen->longest;
}

static void see_text(struct seen *seen, struct bytes text)
{
    int64_t ms;
    bool is_time = text.size >= 19 && time_parse(TYPE_TIMESTAMP, text, &ms);
    seen->has_text = true;
    seen->has_time |= is_time;
    seen->has_plain_text |= !is_time;
    seen->longest = text.size > seen->longest ? text.size : seen->longest;
}

/* Members of objects within are columns, too; lists are text. */
static bool see_object(struct sample *sample, struct json_reader *json, struct bytes path,
                       unsigned depth)
{
    if (!json_take(json, '{')) {
        return false;
    }
    if (json_take(json, '}')) {
        return true;
    }
    do {
        struct bytes name = {0}, text = {0};
        if (json_read_name(json, &name) != STATUS_OK) {
            return false;
        }
        bool is_plain = !memchr(name.data, '.', name.size) && !memchr(name.data, '[', name.size);
        struct bytes below = arena_format(sample->arena, is_plain ? "%.*s.%.*s" : "%.*s['%.*s']",
                                          NAME_ARGUMENTS(path), NAME_ARGUMENTS(name));
        uint8_t first = json_peek(json);
        if (first == '{' && depth < NESTED_MAX) {
            if (!see_object(sample, json, below, depth + 1)) {
                return false;
            }
            continue;
        }
        struct seen *seen = seen_of(sample, name, below);
        const uint8_t *from = json->at;
        if ((first == '"' ? json_read_string(json, &text) : json_skip(json)) != STATUS_OK) {
            return false;
        }
        struct bytes source = bytes_of(from, (size_t)(json->at - from));
        if (!seen || first == 'n') {
            continue;
        }
        if (first == '"') {
            see_text(seen, text);
        } else if (first == 't' || first == 'f') {
            seen->has_boolean = true;
        } else if (first == '[' || first == '{') {
            seen->has_other = true;
            seen->longest = source.size > seen->longest ? source.size : seen->longest;
        } else {
            see_number(seen, source);
        }
    } while (json_take(json, ','));
    return json_take(json, '}');
}

static void see_csv(struct sample *sample, struct bytes record)
{
    const uint8_t *line_end = memchr(record.data, '\n', record.size);
    struct bytes rest =
        bytes_of(record.data, line_end ? (size_t)(line_end - record.data) : record.size);
    for (int i = 0; i < CSV_COLUMNS_MAX; i++) {
        const uint8_t *end = rest.size > 0 ? memchr(rest.data, ',', rest.size) : NULL;
        struct bytes text = bytes_of(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        struct bytes name = arena_format(sample->arena, "COL_%d", i + 1);
        struct seen *seen = seen_of(sample, name, name);
        union cell number;
        bool is_number = cell_convert(type_of(TYPE_VARCHAR), (union cell){.text = text},
                                      type_of(TYPE_DOUBLE), NULL, &number) == CONVERT_OK;
        if (seen && text.size > 0) {
            (is_number ? see_number : see_text)(seen, text);
        }
        if (!end) {
            return;
        }
        rest = bytes_of(end + 1, rest.size - text.size - 1);
    }
}

void sample_add(struct sample *sample, struct bytes record)
{
    if (record.size == 0) {
        return;
    }
    record = utf8_unmarked(record);
    struct json_reader json = {record.data, record.data + record.size, sample->arena, 0,
                               JSON_DEPTH_MAX};
    sample->records++;
    if (sample->csv == 0 && json_peek(&json) == '{') {
        sample->json += see_object(sample, &json, bytes_of_string("$"), 0);
    } else if (sample->json == 0 && memchr(record.data, ',', record.size)) {
        sample->csv++;
        see_csv(sample, record);
    }
}

/* ---- columns ---- */

static struct type type_of_seen(const struct seen *seen)
{
    bool has_text = seen->has_plain_text || seen->has_other || (seen->has_time && seen->has_number);
    if (!has_text && seen->has_time) {
        return type_of(TYPE_TIMESTAMP);
    }
    if (!has_text && seen->has_number) {
        return type_of(seen->has_fraction          ? TYPE_DOUBLE
                       : seen->largest > INT16_MAX ? TYPE_BIGINT
                       : seen->largest > INT8_MAX  ? TYPE_INTEGER
                                                   : TYPE_SMALLINT);
    }
    if (!has_text && seen->has_boolean) {
        return type_of(TYPE_BOOLEAN);
    }
    struct type text = type_of(TYPE_VARCHAR);
    for (text.length = 16; text.length < seen->longest * 2 && text.length < TEXT_LENGTH_MAX;) {
        text.length = text.length * 2 < TEXT_LENGTH_MAX ? text.length * 2 : TEXT_LENGTH_MAX;
    }
    return text;
}

/* Letters, digits and _, no digit first, at most 100; what is left behind COL_ else. */
static struct bytes good_name(struct sample *sample, struct bytes name, size_t number)
{
    char plain[101];
    size_t size = 0;
    for (size_t i = 0; i < name.size && size < 96; i++) {
        uint8_t c = name.data[i], lower = c | 0x20;
        bool is_good = (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '_';
        plain[size] = (char)c;
        size += is_good;
    }
    if (size == 0) {
        return arena_format(sample->arena, "COL_%zu", number);
    }
    bool is_same = size == name.size && !(plain[0] >= '0' && plain[0] <= '9');
    return is_same ? name : arena_format(sample->arena, "COL_%.*s", (int)size, plain);
}

size_t sample_columns(struct sample *sample, struct record_format *out_format,
                      struct record_column **out)
{
    *out_format = (struct record_format){.kind = sample->csv > 0 ? RECORD_CSV : RECORD_JSON};
    size_t count = sample->count > 0 ? sample->count : 1;
    struct record_column *columns = arena_take(sample->arena, count * sizeof(*columns));
    *out = columns;
    if (!columns) {
        return 0;
    }
    if (sample->count == 0) { /* nothing fits: the record is a text */
        columns[0] = (struct record_column){.name = bytes_of_string("RECORD"),
                                            .type = type_of(TYPE_VARCHAR),
                                            .path = bytes_of_string("$")};
        return 1;
    }
    for (size_t i = 0; i < count; i++) {
        const struct seen *seen = &sample->columns[i];
        columns[i] = (struct record_column){.name = good_name(sample, seen->name, i + 1),
                                            .type = type_of_seen(seen)};
        columns[i].path = sample->csv > 0 ? bytes_of(NULL, 0) : seen->path;
        for (size_t k = 0; k < i; k++) {
            if (bytes_equal(columns[k].name, columns[i].name)) {
                columns[i].name =
                    arena_format(sample->arena, "%.*s_%zu", NAME_ARGUMENTS(columns[i].name), i + 1);
                k = (size_t)-1;
            }
        }
    }
    return count;
}

void sample_print(struct sample *sample, struct bytes input, struct bytes stream, struct buf *out)
{
    struct record_format format;
    struct record_column *columns;
    size_t count = sample_columns(sample, &format, &columns);
    struct arena texts = {0};
    struct bytes text =
        arena_format(&texts, "CREATE OR REPLACE INPUT \"%.*s\" (\n", NAME_ARGUMENTS(input));
    status_ignore(buf_append(out, text.data, text.size),
                  "what is printed is cut when memory is short");
    for (size_t i = 0; i < count; i++) {
        char type[TYPE_TEXT_BYTES];
        type_print(columns[i].type, type);
        bool has_path = columns[i].path.size > 0;
        text = arena_format(&texts, "    \"%.*s\" %s%s%.*s%s%s\n", NAME_ARGUMENTS(columns[i].name),
                            type, has_path ? " MAPPING '" : "", (int)columns[i].path.size,
                            has_path ? (const char *)columns[i].path.data : "", has_path ? "'" : "",
                            i + 1 < count ? "," : "");
        status_ignore(buf_append(out, text.data, text.size), "the same");
    }
    text = arena_format(&texts, ") FROM STREAM '%.*s' FORMAT %s;\n", NAME_ARGUMENTS(stream),
                        format.kind == RECORD_CSV ? "CSV" : "JSON");
    status_ignore(buf_append(out, text.data, text.size), "the same");
    arena_release(&texts);
}
