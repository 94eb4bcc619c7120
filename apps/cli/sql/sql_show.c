/* Rows of a running query: a table on a terminal, JSON or CSV for programs. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/cli/common/print.h"
#include "apps/cli/sql/sql.h"
#include "base/hex.h"
#include "base/text.h"
#include "lib/record/csv_write.h"

enum { WIDTH_MAX = 32, ROWS_PER_HEADING = 40, OUT_BYTES = 1 << 20 };
enum { ROWS_PER_PAGE = 1000 };

enum show_form {
    ROWS_AS_JSON,
    ROWS_AS_CSV,
    ROWS_AS_MOVING_TABLE, /* a table whose rows appear as they come, so types decide the widths */
    ROWS_AS_PAGES,        /* of a query that ends: a table that fits its rows */
};

struct show {
    const struct plan *plan;
    enum show_mode mode;
    enum show_form form;
    struct arena arena;
    struct record_writer **writers; /* of each stream; for CSV, of each column */
    struct table page;
    struct json out;
    uint64_t count, most; /* rows given, and wanted */
    bool is_cut;          /* nobody reads what is printed */
    size_t stream;        /* whose heading stands above */
    unsigned since_heading;
    bool has_several, is_quiet, marks_changes;
};

int show_check_csv(const struct program *program, const struct plan *plan)
{
    const char *other = program->json                                         ? "--json"
                        : args_given(&program->args, "--progress", 0) != NULL ? "--progress"
                                                                              : NULL;
    if (args_given(&program->args, "--csv", 0) == NULL) {
        return EXIT_CODE_OK;
    }
    if (other != NULL) {
        return program_fail(program, WEIR_INVALID, "--csv and %s exclude each other", other);
    }
    return plan->select != SIZE_MAX && !plan->streams[plan->select].deletion
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_INVALID,
                              "--csv needs a text that ends with a plain SELECT");
}

static void begin_csv(struct show *show)
{
    const struct plan_stream *of = &show->plan->streams[show->plan->select];
    const struct record_format csv = {.kind = RECORD_CSV};
    show->writers = arena_take(&show->arena, of->count * sizeof(struct record_writer *));
    for (size_t i = 0; show->writers && i < of->count; i++) {
        show->writers[i] = record_writer_new(&show->arena, &csv, &of->columns[i], 1);
        show->out.failed |= csv_write_cell(of->columns[i].name, i + 1 < of->count ? "," : "\n",
                                           &show->out.out) != STATUS_OK;
    }
}

static void begin_pages(struct show *show)
{
    const struct plan_stream *of = &show->plan->streams[show->plan->select];
    const char **headings = arena_take(&show->arena, of->count * sizeof(*headings));
    for (size_t i = 0; headings && i < of->count; i++) {
        AUTO(buf_release) struct buf name = {0};
        show->out.failed |= print_append(&name, of->columns[i].name, PRINT_ONE_LINE) != STATUS_OK;
        headings[i] = (const char *)arena_format(&show->arena, "%c%.*s",
                                                 type_is_number(of->columns[i].type) ? '>' : '<',
                                                 (int)name.size, (const char *)name.data)
                          .data;
    }
    table_init(&show->page, headings, of->count);
}

static enum show_form choose_show_form(const struct program *program, const struct plan *plan,
                                       enum show_mode mode)
{
    if (args_given(&program->args, "--csv", 0) != NULL) {
        return ROWS_AS_CSV;
    }
    if (program->json || !print_is_to_terminal()) {
        return ROWS_AS_JSON;
    }
    bool is_answer = mode == SHOW_ALL && plan->is_select_final && plan->output_count == 0;
    return is_answer ? ROWS_AS_PAGES : ROWS_AS_MOVING_TABLE;
}

struct show *show_new(const struct program *program, const struct plan *plan, enum show_mode mode,
                      uint64_t most)
{
    struct show *show = calloc(1, sizeof(*show));
    if (!show) {
        return NULL;
    }
    const struct record_format json = {.kind = RECORD_JSON};
    show->plan = plan;
    show->mode = mode;
    show->most = most;
    show->stream = SIZE_MAX;
    show->form = choose_show_form(program, plan, mode);
    show->is_quiet = program->quiet;
    show->marks_changes = args_given(&program->args, "--changes", 0) != NULL;
    show->has_several = plan->select == SIZE_MAX;
    show->out.compact = true;
    show->writers =
        arena_take(&show->arena, (plan->stream_count + 1) * sizeof(struct record_writer *));
    for (size_t i = 0; show->writers && i < plan->stream_count; i++) {
        show->writers[i] = record_writer_new(&show->arena, &json, plan->streams[i].columns,
                                             plan->streams[i].count);
    }
    if (show->form == ROWS_AS_CSV) {
        begin_csv(show);
    } else if (show->form == ROWS_AS_PAGES) {
        begin_pages(show);
    }
    if (show->arena.failed) {
        show_free(show);
        return NULL;
    }
    return show;
}

void show_free(struct show *show)
{
    if (show) {
        arena_release(&show->arena);
        table_release(&show->page);
        json_release(&show->out);
        free(show);
    }
}

static void put(struct show *show, const char *text, size_t size)
{
    show->out.failed |= buf_append(&show->out.out, text, size) != STATUS_OK;
}

static void put_line_end(struct show *show)
{
    put(show, "\n", 1);
}

/* ---- JSON ---- */

static void mark_change(struct show *show, const struct plan_stream *of, const struct batch *rows,
                        size_t row)
{
    const struct column *key = &rows->columns[COLUMN_KEY];
    if (of->retraction) {
        json_string(&show->out, "change",
                    rows->columns[of->retraction].cells[row].integer ? "remove" : "add");
    } else if (of->is_updating && of->has_key && !of->deletion) {
        json_string(&show->out, "change", "replace");
        json_text(&show->out, "key", key->nulls[row] ? bytes_of("", 0) : key->cells[row].text);
    }
}

static void show_json(struct show *show, size_t stream, const struct batch *rows, size_t row)
{
    char time[TIME_TEXT_BYTES];
    (void)time_print(TYPE_TIMESTAMP, batch_time(rows, row), time);
    show->out.needs_comma = false;
    json_object_begin(&show->out, NULL);
    if (show->marks_changes) {
        mark_change(show, &show->plan->streams[stream], rows, row);
    }
    if (show->has_several) {
        json_text(&show->out, "stream", show->plan->streams[stream].name);
    }
    json_string(&show->out, "rowtime", time);
    json_key(&show->out, bytes_of_string("row"));
    bool is_deletion = row_is_deletion(&show->plan->streams[stream], rows, row);
    (is_deletion ? record_write_deletion : record_write)(show->writers[stream], rows, row,
                                                         COLUMN_FIRST, &show->out);
    json_object_end(&show->out);
    put_line_end(show);
}

/* ---- CSV ---- */

/* Text is always quoted, so an empty one differs from NULL. */
static void show_csv(struct show *show, const struct batch *rows, size_t row)
{
    const struct plan_stream *of = &show->plan->streams[show->plan->select];
    for (size_t i = 0; i < of->count; i++) {
        const struct column *column = &rows->columns[COLUMN_FIRST + i];
        if (type_is_text(of->columns[i].type) && !column->nulls[row]) {
            show->out.failed |=
                csv_write_cell(column->cells[row].text, "", &show->out.out) != STATUS_OK;
        } else {
            record_write(show->writers[i], rows, row, COLUMN_FIRST + i, &show->out);
        }
        put(show, i + 1 < of->count ? "," : "\n", 1);
    }
}

/* ---- tables ---- */

static void print_page(struct show *show)
{
    program_progress_end();
    show->out.failed |= show->page.failed;
    if (!show->out.failed) {
        (void)fputs(show->count > ROWS_PER_PAGE ? "\n" : "", stdout);
        table_print(&show->page, stdout);
    }
    table_release(&show->page);
    table_init(&show->page, show->page.headings, show->page.columns);
}

/* A long text is cut, except in the last column. */
static void add_to_page(struct show *show, const struct batch *rows, size_t row)
{
    const struct plan_stream *of = &show->plan->streams[show->plan->select];
    for (size_t i = 0; i < of->count; i++) {
        const struct column *column = &rows->columns[COLUMN_FIRST + i];
        AUTO(buf_release) struct buf shown = {0};
        char room[CELL_TEXT_BYTES];
        struct bytes text = column->nulls[row]
                                ? bytes_of_string("NULL")
                                : cell_text(of->columns[i].type, column->cells[row], room);
        struct bytes part = i + 1 < of->count ? utf8_cut(text, TABLE_CELL_BYTES) : text;
        show->out.failed |= print_append(&shown, part, PRINT_ONE_LINE) != STATUS_OK;
        table_add(&show->page, column->nulls[row] ? TABLE_FAINT : TABLE_PLAIN, "%.*s%s",
                  (int)shown.size, shown.size > 0 ? (const char *)shown.data : "",
                  part.size < text.size ? "…" : "");
    }
    if (show->count % ROWS_PER_PAGE == 0) {
        print_page(show);
    }
}

static size_t width_of(const struct record_column *column)
{
    size_t width = type_is_number(column->type)          ? 12
                   : column->type.kind == TYPE_TIMESTAMP ? 23
                   : type_is_text(column->type)          ? column->type.length
                                                         : 10;
    width = width < column->name.size ? column->name.size : width;
    return width < WIDTH_MAX ? width : WIDTH_MAX;
}

/* Numbers to the right, and never cut. */
static void put_cell(struct show *show, const struct record_column *column, struct bytes value,
                     bool is_last)
{
    AUTO(buf_release) struct buf shown = {0};
    show->out.failed |= print_append(&shown, value, PRINT_ONE_LINE) != STATUS_OK;
    const struct bytes text = buf_bytes(&shown);
    size_t width = width_of(column), length = 0, cut = text.size, last = 0;
    bool is_right = type_is_number(column->type);
    bool may_cut = type_has_bytes(column->type) && !is_last;
    for (size_t i = 0; i < text.size; i++) {
        bool begins = (text.data[i] & 0xc0) != 0x80;
        if (begins && length == width && may_cut) {
            cut = last;
            break;
        }
        last = begins ? i : last;
        length += begins;
    }
    for (size_t i = length; is_right && i < width; i++) {
        put(show, " ", 1);
    }
    put(show, (const char *)text.data, cut);
    put(show, "…", cut < text.size ? strlen("…") : 0);
    for (size_t i = length; !is_right && !is_last && i < width; i++) {
        put(show, " ", 1);
    }
    put(show, "  ", is_last ? 0 : 2);
}

static void show_heading(struct show *show, size_t stream)
{
    const struct plan_stream *of = &show->plan->streams[stream];
    const struct record_column time = {.name = bytes_of_string("ROWTIME"),
                                       .type = type_of(TYPE_TIMESTAMP)};
    if (show->has_several) {
        put_line_end(show);
        show->out.failed |= print_append(&show->out.out, of->name, PRINT_ONE_LINE) != STATUS_OK;
        put_line_end(show);
    }
    put(show, "\033[1m", 4);
    put_cell(show, &time, time.name, false);
    for (size_t i = 0; i < of->count; i++) {
        put_cell(show, &of->columns[i], of->columns[i].name, i + 1 == of->count);
    }
    put(show, "\033[0m\n", 5);
    show->stream = stream;
    show->since_heading = 0;
}

static void show_table(struct show *show, size_t stream, const struct batch *rows, size_t row)
{
    const struct plan_stream *of = &show->plan->streams[stream];
    const struct record_column time = {.type = type_of(TYPE_TIMESTAMP)};
    char room[CELL_TEXT_BYTES];
    if (stream != show->stream || show->since_heading == ROWS_PER_HEADING) {
        show_heading(show, stream);
    }
    show->since_heading++;
    put_cell(show, &time, cell_text(time.type, rows->columns[COLUMN_TIME].cells[row], room), false);
    for (size_t i = 0; i < of->count; i++) {
        const struct column *column = &rows->columns[COLUMN_FIRST + i];
        struct bytes text = column->nulls[row]
                                ? bytes_of_string("-")
                                : cell_text(of->columns[i].type, column->cells[row], room);
        put_cell(show, &of->columns[i], text, i + 1 == of->count);
    }
    if (row_is_deletion(of, rows, row)) {
        put(show, "  (deleted)", strlen("  (deleted)"));
    }
    put_line_end(show);
}

/* ---- all forms ---- */

/* Name and message of a row of the error stream, to standard error. */
static void show_error(const struct batch *rows, size_t row)
{
    char time[TIME_TEXT_BYTES];
    struct bytes name = rows->columns[COLUMN_FIRST + 2].cells[row].text;
    struct bytes text = rows->columns[COLUMN_FIRST + 3].cells[row].text;
    (void)time_print(TYPE_TIMESTAMP, batch_time(rows, row), time);
    program_progress_end();
    (void)fprintf(stderr, "%s %.*s: %.*s\n", time, NAME_ARGUMENTS(name), (int)text.size,
                  (const char *)text.data);
}

static struct bytes text_at(const struct batch *rows, size_t column, size_t row)
{
    const struct column *of = &rows->columns[COLUMN_FIRST + column];
    return of->nulls[row] ? bytes_of_string("") : of->cells[row].text;
}

/* A row of the error stream with its record, which is hexadecimal there. */
static void show_failure(struct show *show, const struct batch *rows, size_t row)
{
    enum { NAME = 2, MESSAGE = 3, DATA_ROW = 5, PUMP = 6 };
    const struct record_column text = {.type = type_of(TYPE_VARCHAR)};
    AUTO(buf_release) struct buf record = {0};
    struct bytes hex = text_at(rows, DATA_ROW, row);
    char time[TIME_TEXT_BYTES];
    (void)time_print(TYPE_TIMESTAMP, batch_time(rows, row), time);
    uint8_t byte;
    for (size_t i = 0; i + 1 < hex.size && hex_read(hex.data + i, 1, &byte); i += 2) {
        show->out.failed |= buf_append(&record, &byte, 1) != STATUS_OK;
    }
    const struct {
        const char *key, *separator;
        struct bytes value;
    } parts[] = {{"time", "", bytes_of_string(time)},
                 {"name", "  ", text_at(rows, NAME, row)},
                 {"pump", " in ", text_at(rows, PUMP, row)},
                 {"message", ": ", text_at(rows, MESSAGE, row)},
                 {"record", "\n    ", buf_bytes(&record)}};
    bool as_json = show->form == ROWS_AS_JSON;
    show->out.needs_comma = false;
    put(show, "{", as_json ? 1 : 0);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (as_json) {
            json_text(&show->out, parts[i].key, parts[i].value);
        } else if (parts[i].value.size > 0) {
            put(show, parts[i].separator, strlen(parts[i].separator));
            put_cell(show, &text, parts[i].value, true);
        }
    }
    put(show, "}", as_json ? 1 : 0);
    put_line_end(show);
}

void show_rows(struct show *show, size_t stream, const struct batch *rows)
{
    if (show->mode != SHOW_ALL && stream != show->plan->select) {
        return;
    }
    bool is_errors = show->plan->streams[stream].kind == STREAM_ERRORS;
    for (size_t row = 0; row < rows->count; row++) {
        if (is_errors && !show->is_quiet) {
            show_error(rows, row);
        }
        bool is_foreign = show->form == ROWS_AS_CSV && stream != show->plan->select;
        if (is_errors || is_foreign || show->count == show->most) {
            continue;
        }
        show->count++;
        if (show->mode == SHOW_ERRORS) {
            show_failure(show, rows, row);
        } else if (show->form == ROWS_AS_JSON) {
            show_json(show, stream, rows, row);
        } else if (show->form == ROWS_AS_CSV) {
            show_csv(show, rows, row);
        } else if (show->form == ROWS_AS_PAGES) {
            add_to_page(show, rows, row);
        } else {
            show_table(show, stream, rows, row);
        }
    }
    if (show->out.out.size > OUT_BYTES) { /* one window may give more than there is memory */
        (void)show_flush(show);
    }
}

bool show_flush(struct show *show)
{
    const struct bytes text = buf_bytes(&show->out.out); /* a table has our colours */
    if (text.size > 0) {
        program_progress_end();
    }
    bool is_written = (show->form != ROWS_AS_MOVING_TABLE
                           ? print_data(text)
                           : fwrite(text.data, 1, text.size, stdout) == text.size) &&
                      fflush(stdout) == 0 && !show->out.failed && !show->is_cut;
    show->out.out.size = 0;
    show->is_cut = !is_written;
    return is_written;
}

bool show_wants_rows(const struct show *show)
{
    return !show->is_cut && show->count < show->most;
}

void show_end(struct show *show, bool ended)
{
    if (ended && show->form == ROWS_AS_PAGES && (show->count == 0 || show->page.count > 0)) {
        print_page(show);
    }
}

uint64_t show_count(const struct show *show)
{
    return show->count;
}
