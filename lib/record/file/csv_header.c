/* Finds the delimiter and the header of CSV from the shapes of its first lines. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "base/text.h"
#include "lib/record/csv.h"
#include "lib/record/file/internal.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"

enum {
    OUTLINE_LINES = 200,
    COMPARED_LINES = 20, /* below a possible header */
    CANDIDATES_MAX = 8,  /* lines that are wide enough to be the header */
};

/* ---- lines ---- */

static void keep_field(struct file_reader *reader, struct csv_line *line, struct bytes field)
{
    if (line->count < COLUMNS_MAX) {
        reader->fields[line->count] = field;
    }
    line->count++;
    if (scalar_trimmed(field).size > 0) {
        line->filled++;
        line->extent = line->count;
    }
}

/* Many writers of tab-separated values never quote, so a stray quote is text there. */
static void split_at_tabs(struct file_reader *reader, struct bytes text, struct csv_line *line)
{
    *line = (struct csv_line){.size = line->size, .is_open = line->is_open};
    for (size_t at = 0, from = 0;; at++) {
        bool is_last = at == text.size || text.data[at] == '\r' || text.data[at] == '\n';
        if (is_last || text.data[at] == '\t') {
            keep_field(reader, line, bytes_of(text.data + from, at - from));
            from = at + 1;
        }
        if (is_last) {
            return;
        }
    }
}

/* Whether a row of tab-separated values has several lines, each with all the columns. Then two stray
 * quotes have joined rows: the lines of one row would share its fields. */
static bool joins_whole_rows(const struct file_reader *reader, struct bytes row)
{
    if (reader->options.delimiter != '\t' || reader->count < 2 ||
        first_line_size(row) == row.size) {
        return false;
    }
    size_t whole = 0;
    while (row.size > 0) {
        size_t size = first_line_size(row), fields = 1;
        for (size_t i = 0; i < size; i++) {
            fields += row.data[i] == '\t';
        }
        if (fields != reader->count && scalar_trimmed(bytes_of(row.data, size)).size > 0) {
            return false;
        }
        whole += fields == reader->count;
        row = bytes_of(row.data + size, row.size - size);
    }
    return whole > 1;
}

struct csv_line csv_line_split(struct file_reader *reader, struct bytes text)
{
    struct csv csv = {.rest = utf8_unmarked(text),
                      .delimiter = bytes_of(&reader->options.delimiter, 1),
                      .arena = &reader->scratch};
    struct csv_line line = {0};
    enum csv_field got = CSV_FIELD;
    reader->row.failed |= reader->scratch.failed;
    arena_reuse(&reader->scratch);
    for (bool is_last = false; !is_last && got == CSV_FIELD;) {
        struct bytes field;
        while (reader->is_spaced && line.count > 0 && csv.rest.size > 0 &&
               csv.rest.data[0] == ' ') {
            csv.rest = bytes_of(csv.rest.data + 1, csv.rest.size - 1);
        }
        got = csv_next(&csv, &field, &is_last);
        keep_field(reader, &line, field);
    }
    line.size = got == CSV_FIELD ? text.size - csv.rest.size : first_line_size(text);
    line.is_open =
        got == CSV_NO_CLOSING_QUOTE || (line.size == text.size && text.data[text.size - 1] != '\n');
    if (got == CSV_FIELD ? joins_whole_rows(reader, bytes_of(text.data, line.size))
                         : reader->options.delimiter == '\t') {
        line.size = first_line_size(text);
        split_at_tabs(reader, utf8_unmarked(text), &line);
    } else if (got != CSV_FIELD) {
        line.wrong = got == CSV_NO_CLOSING_QUOTE || text.size - csv.rest.size > line.size
                         ? "has no closing quote"
                         : "continues after its closing quote: write a quote within quotes twice";
    }
    return line;
}

/* The first lines that are not blank. Of a block of comments only the last is among them. */
struct outline {
    struct {
        struct bytes text;
        struct csv_line shape;
        bool is_comment, follows_gap;
    } lines[OUTLINE_LINES];
    size_t count;
    size_t divided;         /* lines with several fields */
    size_t width, agreeing; /* the commonest number of fields among those, and how many have it */
};

static void find_width(struct outline *o)
{
    o->divided = o->agreeing = 0;
    o->width = 1;
    for (size_t i = 0; i < o->count; i++) {
        size_t width = o->lines[i].shape.count, same = 0;
        for (size_t k = i; width > 1 && k < o->count; k++) {
            same += o->lines[k].shape.count == width;
        }
        o->divided += width > 1;
        if (same > o->agreeing) {
            o->agreeing = same;
            o->width = width;
        }
    }
}

static void make_outline(struct file_reader *reader, struct bytes text, struct outline *o)
{
    bool follows_gap = false, is_preamble = reader->options.header_line == 0;
    for (o->count = 0; text.size > 0 && o->count < OUTLINE_LINES;) {
        struct csv_line shape = csv_line_split(reader, text);
        bool is_comment = is_preamble && text.size > 1 && text.data[0] == '#' &&
                          strchr(" #\r\n", text.data[1]) != NULL;
        if (shape.filled > 0) {
            is_preamble = is_comment;
            o->count = is_comment ? 0 : o->count;
            o->lines[o->count].text = bytes_of(text.data, shape.size);
            o->lines[o->count].shape = shape;
            o->lines[o->count].is_comment = is_comment;
            o->lines[o->count++].follows_gap = follows_gap;
        }
        follows_gap = shape.filled == 0 || is_comment;
        text = bytes_of(text.data + shape.size, text.size - shape.size);
    }
    find_width(o);
}

/* The one that divides the most lines alike; if the columns are known, into as many fields. */
static void find_delimiter(struct file_reader *reader, struct bytes text, struct outline *o)
{
    uint8_t best = ',';
    size_t best_score = 0, best_width = 0;
    for (const char *delimiter = reader->count > 0 ? ",\t;|" : "\t;|,"; *delimiter != '\0';
         delimiter++) {
        if (memchr(text.data, *delimiter, text.size) == NULL) {
            continue;
        }
        reader->options.delimiter = (uint8_t)*delimiter;
        make_outline(reader, text, o);
        size_t score = 2 * o->divided + o->agreeing;
        bool is_possible = o->width > 1 && (reader->count == 0 || o->width == reader->count);
        if (is_possible && (score > best_score || (score == best_score && o->width > best_width))) {
            best = (uint8_t)*delimiter;
            best_score = score;
            best_width = o->width;
        }
    }
    reader->options.delimiter = best;
}

/* ---- which line is the header ---- */

enum likeness { LIKE_DATA, LIKE_EITHER, LIKE_HEADER };

/* Columns may be named after years, in order. */
static bool names_years(const struct bytes *fields, size_t count)
{
    uint32_t last = 0, years = 0;
    for (size_t i = 0; i < count; i++) {
        int64_t year = 0;
        unsigned spellings = value_spellings(fields[i], SPELLINGS_ALL);
        if (spellings == SPELLING_TEXT || spellings == SPELLINGS_ALL) {
            continue;
        }
        if (scalar_read_integer(scalar_trimmed(fields[i]), 2200, &year) != NULL || year < 1700 ||
            (last != 0 && (year == last || llabs(year - last) > 10))) {
            return false;
        }
        last = (uint32_t)year;
        years++;
    }
    return years > 1;
}

/* A header has text above a column of numbers or times; data has a value like those below it. */
static enum likeness likeness_of(struct file_reader *reader, const struct outline *o, size_t at)
{
    uint8_t below[COLUMNS_MAX];
    memset(below, SPELLINGS_ALL, sizeof(below));
    for (size_t k = at + 1; k < o->count && k <= at + COMPARED_LINES; k++) {
        size_t count = min_u64(csv_line_split(reader, o->lines[k].text).count, COLUMNS_MAX);
        for (size_t i = 0; count >= o->width && i < count; i++) {
            below[i] &= (uint8_t)value_spellings(reader->fields[i], below[i]);
        }
    }
    size_t count = min_u64(csv_line_split(reader, o->lines[at].text).count, COLUMNS_MAX);
    size_t unlike = 0, values = 0;
    for (size_t i = 0; i < count; i++) {
        unsigned own = value_spellings(reader->fields[i], SPELLINGS_ALL);
        if (below[i] != SPELLING_TEXT && below[i] != SPELLINGS_ALL && (own & below[i]) == 0 &&
            (own != SPELLING_TEXT || scalar_trimmed(reader->fields[i]).data[0] != '0')) {
            unlike++;
        } else {
            values += own != SPELLING_TEXT && own != SPELLINGS_ALL;
        }
    }
    if (unlike > values) {
        return LIKE_HEADER;
    }
    return values > 0 && !names_years(reader->fields, count) ? LIKE_DATA : LIKE_EITHER;
}

/* Unlike a title, which a spreadsheet pads with empty fields, it reaches as far as most lines. */
static bool is_wide(const struct outline *o, size_t at)
{
    const struct csv_line *shape = &o->lines[at].shape;
    size_t longer = 0, fuller = 0;
    for (size_t k = at + 1; k < o->count; k++) {
        longer += o->lines[k].shape.extent > shape->extent;
        fuller += o->lines[k].shape.filled > 2 * shape->filled;
    }
    return 2 * max_u64(longer, fuller) <= o->count - at - 1 && shape->wrong == NULL &&
           (!o->lines[at].is_comment || (shape->count == o->width && o->width > 1));
}

/* Whether its first delimiter is punctuation, as in "Sales, March". */
static bool is_prose(const struct file_reader *reader, struct bytes line)
{
    const uint8_t *at = memchr(line.data, reader->options.delimiter, line.size - 1);
    return at != NULL && at[1] == ' ';
}

/* Its index in the outline; SIZE_MAX: there is none. */
static size_t choose_header(struct file_reader *reader, const struct outline *o)
{
    size_t first = SIZE_MAX;
    enum likeness first_likeness = LIKE_DATA;
    for (size_t at = 0, tried = 0; at < o->count && tried < CANDIDATES_MAX; at++) {
        if (!is_wide(o, at)) {
            continue;
        }
        enum likeness likeness = likeness_of(reader, o, at);
        bool is_apart =
            tried == 0 || o->lines[at].follows_gap ||
            (is_prose(reader, o->lines[first].text) && !is_prose(reader, o->lines[at].text));
        if (likeness == LIKE_HEADER && is_apart &&
            (tried == 0 || !bytes_equal(o->lines[at].text, o->lines[first].text))) {
            return at;
        }
        if (tried++ == 0) {
            first = at;
            first_likeness = likeness;
        }
    }
    if (first == SIZE_MAX || first_likeness != LIKE_DATA) {
        return first;
    }
    bool has_short_header = first > 0 && o->lines[first - 1].shape.filled > 1 &&
                            likeness_of(reader, o, first - 1) != LIKE_DATA;
    return has_short_header ? first - 1 : SIZE_MAX;
}

/* ---- columns ---- */

static bool is_name_taken(const struct file_reader *reader, size_t at, struct bytes name)
{
    for (size_t i = 0; i < at; i++) {
        if (names_match(reader->columns[i].name, name)) {
            return true;
        }
    }
    return false;
}

/* The heading on one line, and short enough for a column. */
static struct bytes name_of_heading(struct arena *arena, struct bytes heading)
{
    enum { SUFFIX_BYTES = 8 };
    heading = utf8_cut(heading, COLUMN_NAME_BYTES - SUFFIX_BYTES);
    uint8_t *name = arena_take(arena, heading.size + 1);
    size_t size = 0;
    for (size_t i = 0; name != NULL && i < heading.size; i++) {
        if (heading.data[i] >= ' ' || (size > 0 && name[size - 1] != ' ')) {
            name[size++] = heading.data[i] < ' ' ? ' ' : heading.data[i];
        }
    }
    return bytes_of(name, size);
}

/* A heading that is only similar to a column's name yields to one that is the same. */
static const struct column *declared_column(const struct file_reader *reader, struct bytes name)
{
    const struct columns *columns = reader->options.columns;
    const struct column *found = columns != NULL ? column_find(columns->all[0], name) : NULL;
    for (size_t i = 0; columns != NULL && found == NULL && i < columns->count; i++) {
        found = names_match_loosely(name, columns->column[i].spelling) ? &columns->column[i] : NULL;
        for (size_t k = 0; found != NULL && k < reader->count; k++) {
            found = names_match(scalar_trimmed(reader->fields[k]), found->spelling) ? NULL : found;
        }
    }
    return found;
}

/* From the reader's fields. */
static bool make_columns(struct file_reader *reader, size_t count, struct file_row *out)
{
    struct arena *arena = &reader->arena;
    /* What a value of a stream means must not depend on the other rows of its record. */
    unsigned spellings = reader->options.note != NULL
                             ? SPELLINGS_ALL
                             : SPELLINGS_NUMBER | SPELLING_BOOLEAN | SPELLING_TIME;
    if (count > COLUMNS_MAX) {
        (void)file_reject(out, FILE_FAILED, "there are more than %d columns", COLUMNS_MAX);
        return false;
    }
    reader->columns = arena_take(arena, count * sizeof(*reader->columns));
    reader->count = count;
    for (size_t i = 0; i < count && !arena->failed; i++) {
        struct bytes heading = arena_copy(arena, scalar_trimmed(reader->fields[i]));
        struct bytes name = heading.size > 0 ? name_of_heading(arena, heading)
                                             : arena_format(arena, "column_%zu", i + 1);
        const struct column *declared = declared_column(reader, name);
        name = declared != NULL ? declared->spelling : name;
        while (!arena->failed && is_name_taken(reader, i, name)) {
            name = arena_format(arena, "%.*s_%zu", (int)name.size, (const char *)name.data, i + 1);
        }
        bool is_text = declared == NULL
                           ? reader->options.keeps_text
                           : (declared->type == COLUMN_STRING || declared->type == COLUMN_BINARY);
        reader->columns[i] = (struct csv_column){
            .name = name, .heading = heading, .spellings = is_text ? SPELLING_TEXT : spellings};
        reader->named = heading.size > 0 ? i + 1 : reader->named;
    }
    return !arena->failed;
}

static bool take_given_names(struct file_reader *reader, struct file_row *out)
{
    struct file_options *options = &reader->options;
    uint8_t delimiter = options->delimiter;
    size_t count = 0;
    if (options->names != NULL) {
        options->delimiter = ',';
        count = csv_line_split(reader, bytes_of_string(options->names)).count;
        options->delimiter = delimiter;
    }
    for (; options->is_by_position && count < options->columns->count; count++) {
        reader->fields[count] = options->columns->column[count].spelling;
    }
    return make_columns(reader, count, out);
}

static void allow_short_rows(struct file_reader *reader, const struct outline *o, size_t first)
{
    size_t count = 0;
    for (size_t i = first; i < o->count; i++) {
        const struct csv_line *shape = &o->lines[i].shape;
        count += shape->wrong == NULL && shape->count > 1 && shape->count < reader->named;
    }
    reader->has_short_rows = count >= 3 && count * 4 >= o->count - first;
    if (reader->has_short_rows) {
        file_note(reader,
                  "many rows have fewer fields than the header: their last columns are null");
    }
}

static bool take_header_line(struct file_reader *reader, struct bytes sample,
                             const struct outline *o, struct file_row *out)
{
    bool is_given = reader->options.header_line > 0, has_options = reader->options.note != NULL;
    size_t at = is_given ? 0 : choose_header(reader, o);
    if (at >= o->count || (at > 0 && !has_options) || (at > 1 && at + 1 == o->count)) {
        (void)file_reject(out, FILE_FAILED, "found no header with the names of the columns%s",
                          has_options ? ": give --header NAME,NAME,... or --header LINE"
                                      : " in the first line");
        return false;
    }
    struct bytes header = o->lines[at].text;
    size_t offset = (size_t)(header.data - sample.data);
    out->line = count_line_ends(bytes_of(sample.data, offset)) + 1;
    reader->rows_offset = offset + header.size;
    if (!utf8_is_valid(header)) {
        (void)file_reject(out, FILE_FAILED, "the header is not UTF-8");
        return false;
    }
    if (at > 0) {
        file_note(reader, "line %" PRIu64 " is the header: the lines above it are skipped",
                  out->line);
    }
    if (!make_columns(reader, csv_line_split(reader, header).count, out)) {
        return false;
    }
    if (reader->count == 1) {
        file_note(reader, "found only one column: give --delimiter if there are more");
    }
    reader->is_spaced = reader->count > 1;
    for (size_t i = 1; i < reader->count; i++) {
        reader->is_spaced &= reader->fields[i].size > 1 && reader->fields[i].data[0] == ' ';
    }
    reader->header = arena_copy(&reader->arena, header);
    allow_short_rows(reader, o, at + 1);
    return true;
}

/* Cuts off the lines before a given header, or a spreadsheet's line "sep=;". */
static struct bytes after_preamble(struct file_options *options, struct bytes sample)
{
    struct file_text text = {.rest = utf8_unmarked(sample)};
    uint64_t first = options->header_line;
    if (text.rest.size > 5 && memcmp(text.rest.data, "sep=", 4) == 0 && text.rest.data[5] <= '\r') {
        options->delimiter = options->delimiter != 0 ? options->delimiter : text.rest.data[4];
        first = max_u64(first, 2);
    }
    while (text.rest.size > 0 && text.lines + 1 < first) {
        (void)file_text_consume(&text, first_line_size(text.rest));
    }
    return text.rest;
}

bool csv_header_find(struct file_reader *reader, struct bytes sample, struct file_row *out)
{
    struct outline outline;
    bool has_names = reader->options.names != NULL || reader->options.is_by_position;
    if (memchr(sample.data, 0, first_line_size(sample)) != NULL) {
        (void)file_reject(out, FILE_FAILED, "this is binary data, not CSV or JSON");
        return false;
    }
    reader->fields = malloc(COLUMNS_MAX * sizeof(*reader->fields));
    reader->arena.failed |= reader->fields == NULL;
    if (reader->fields == NULL || (has_names && !take_given_names(reader, out))) {
        return false;
    }
    struct bytes text = after_preamble(&reader->options, sample);
    reader->rows_offset = sample.size - text.size;
    if (reader->options.delimiter == 0) {
        find_delimiter(reader, text, &outline);
    }
    if (has_names) {
        return true;
    }
    make_outline(reader, text, &outline);
    return take_header_line(reader, sample, &outline, out);
}
