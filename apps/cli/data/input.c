#include "apps/cli/data/input.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/signals.h"
#include "lib/gzip/gzip.h"
#include "lib/record/csv.h"
#include "lib/record/debezium.h"
#include "lib/record/file/file.h"
#include "lib/record/path.h"
#include "lib/record/scalar.h"

enum { POSITION_MAX = 100000 };

/* A heading need not be a valid path, so it is tried as a name first. */
static void make_row_paths(struct input *input)
{
    const char *field = input->field;
    const struct bytes paths[] = {
        arena_format(&input->paths, strchr(field, '"') ? "$['%s']" : "$[\"%s\"]", field),
        bytes_of_string(field)};
    for (size_t i = 0; i < 2 && !input->paths.failed; i++) {
        if (path_is_valid(paths[i])) {
            input->row_paths[input->row_path_count++] = paths[i];
        }
    }
}

void input_init(struct input *input, struct values *values, const char *option, size_t bytes_max)
{
    const char *field = values_text(values, option), *delimiter = values->program->delimiter;
    *input = (struct input){.program = values->program,
                            .option = option,
                            .field = field,
                            .lines = {.fd = STDIN_FILENO, .stop = -1, .bytes_max = bytes_max}};
    if (delimiter != NULL) {
        bool is_tab = strcmp(delimiter, "\\t") == 0;
        values_require(values, is_tab || strlen(delimiter) == 1,
                       "--delimiter must be one character, or \\t");
        input->lines.delimiter = is_tab ? '\t' : (uint8_t)delimiter[0];
    }
    input->has_rows = values_text(values, "--rows") != NULL;
    if (input->has_rows) {
        if (field != NULL) {
            make_row_paths(input);
        }
        return;
    }
    if (field == NULL || field[strspn(field, "0123456789+-")] == '\0') {
        input->position = values_number(values, option, 1, POSITION_MAX, 0);
        return;
    }
    values_require(values, path_is_valid(bytes_of_string(field)),
                   "%s must be a number or a JSON field, such as user.id", option);
    values_require(values, delimiter == NULL, "with --delimiter, %s must be a number", option);
}

void input_release(struct input *input)
{
    lines_release(&input->lines);
    arena_release(&input->keys);
    arena_release(&input->paths);
}

/* ---- lines ---- */

/* Why an input with this first line does not consist of lines, or NULL. */
static const char *wrong_format(struct bytes line)
{
    static const struct {
        const char *magic, *text;
    } formats[] = {
        {"\x1f\x8b\x08", "is compressed: pipe it through zcat"},
        {"\x28\xb5\x2f\xfd", "is compressed: pipe it through zstdcat"},
        {"PK\x03\x04", "is a ZIP file or a workbook: unpack it, or save it as CSV"},
    };
    for (size_t i = 0; i < sizeof(formats) / sizeof(*formats); i++) {
        size_t size = strlen(formats[i].magic);
        if (line.size >= size && memcmp(line.data, formats[i].magic, size) == 0) {
            return formats[i].text;
        }
    }
    return NULL;
}

static void suggest_rows(const struct input *input, struct bytes line)
{
    const char *format = gzip_is_packed(line) ? "gzip" : file_guess(line);
    if (format != NULL && !input->program->quiet && !input->program->json) {
        (void)fprintf(
            stderr,
            "%s: hint: standard input looks like %s: --rows makes a record with named fields of each row\n",
            input->program->name, format);
    }
}

enum lines_got input_next(struct input *input, struct bytes *out)
{
    static const char utf16[] =
        "is UTF-16, as PowerShell's > writes it: convert it first (iconv -f UTF-16 -t UTF-8)";
    if (input->number == 0) {
        input->lines.stop = signals_open_pipe();
    }
    if (input->keys.taken > 0 && !lines_has_next(&input->lines)) {
        arena_reuse(&input->keys);
    }
    enum lines_got got = lines_next(&input->lines, out);
    const char *wrong = got == LINES_UTF16                       ? utf16
                        : got == LINES_ONE && input->number == 0 ? wrong_format(*out)
                                                                 : NULL;
    if (wrong != NULL && got == LINES_ONE && input->takes_any_bytes) {
        (void)fprintf(stderr, "%s: warning: standard input %s\n", input->program->name, wrong);
        wrong = NULL;
    }
    if (got == LINES_ONE && input->number == 0 && input->takes_any_bytes && !input->has_keys) {
        suggest_rows(input, *out);
    }
    if (wrong != NULL) {
        input->code = program_fail(input->program, WEIR_INVALID, "standard input %s", wrong);
    } else if (got == LINES_FAILED) {
        input->code = program_fail(input->program, WEIR_IO, "standard input cannot be read: %s",
                                   strerror(errno));
    } else if (got == LINES_ONE || got == LINES_TOO_LONG) {
        input->number++;
        if ((!input->takes_any_bytes || input->field != NULL || input->has_keys) &&
            scan_trimmed(*out).size == 0) {
            *out = bytes_of(NULL, 0);
        }
        return got;
    }
    return LINES_END;
}

/* ---- keys ---- */

/* Spaces and quotes around a field are dropped, so that its spelling does not change the key. Where
 * stray quotes hide the field, they are ordinary characters. */
static struct bytes csv_key(struct input *input, struct bytes line)
{
    struct csv csv = {line, bytes_of(&input->lines.delimiter, 1), bytes_of("\n", 1), &input->keys};
    struct bytes value = {0}, raw = {0};
    enum csv_field got = CSV_FIELD;
    bool is_last = false, is_csv = true;
    uint64_t count = 0;
    for (; count < input->position && !is_last; count++) {
        raw = csv.rest;
        got = csv_next(&csv, &value, &is_last);
        raw.size -= csv.rest.size + !is_last;
        is_csv &= got == CSV_FIELD;
    }
    if (count < input->position || got == CSV_NO_CLOSING_QUOTE) {
        value = raw =
            is_csv ? bytes_of(NULL, 0) : lines_field(line, input->position, input->lines.delimiter);
    } else if (got == CSV_TEXT_BEHIND_QUOTE) {
        value = scalar_trimmed(raw);
        value =
            value.data[value.size - 1] == '"' ? bytes_of(value.data + 1, value.size - 2) : value;
    }
    value = scalar_trimmed(value);
    return value.size == 0 && input->takes_any_bytes ? raw : value;
}

static const char *row_key(struct input *input, struct bytes row, struct bytes *out)
{
    for (size_t i = 0; i < input->row_path_count; i++) {
        if (path_text(input->row_paths[i], row, &input->keys, out) == STATUS_OK) {
            return NULL;
        }
    }
    return input->keys.failed || input->paths.failed
               ? "out of memory"
               : "the row has no value in a field with the name that --key-field gives";
}

const char *input_key(struct input *input, struct bytes line, struct bytes *out)
{
    uint8_t delimiter = input->lines.delimiter;
    enum status status = STATUS_OK;
    if (input->has_rows) {
        struct bytes changed = debezium_row(line);
        return changed.size > 0 && row_key(input, changed, out) == NULL ? NULL
                                                                        : row_key(input, line, out);
    }
    if (input->position == 0) {
        status = path_text(bytes_of_string(input->field), line, &input->keys, out);
    } else {
        bool is_plain = delimiter == '\0' || (input->takes_any_bytes && lines_is_json(line));
        *out = is_plain ? lines_field(line, input->position, delimiter) : csv_key(input, line);
        if (!input->has_warned && delimiter != '"' && lines_is_json(line)) {
            input->has_warned = true;
            (void)fprintf(stderr,
                          "%s: warning: the input is JSON: give %s a name, such as user.id\n",
                          input->program->name, input->option);
        }
    }
    return input->keys.failed                      ? "out of memory"
           : status == STATUS_INVALID              ? "it is not JSON, so its fields have no names"
           : status != STATUS_OK || out->size == 0 ? "the chosen field is missing or empty"
                                                   : NULL;
}
