/* The rows of JSON: objects one after another, or in arrays. */
#include <inttypes.h>

#include "base/text.h"
#include "lib/record/file/internal.h"
#include "lib/record/path.h"

/* Whether a scan may have stopped only because the window ends, as within "-Infinity". */
static bool may_go_on(const struct file_text *text, const struct json_reader *json)
{
    size_t left = (size_t)(json->end - json->at);
    return !text->is_over && left < sizeof("-Infinity") && memchr(json->at, '\n', left) == NULL;
}

/* Up to the bracket that closes the outermost container, of which `depth` are open already, or to the
 * end of a value that is no container. The text need not be valid. SIZE_MAX: there is no such end. */
static size_t balanced_size(struct bytes text, size_t depth)
{
    bool is_in_string = false;
    for (size_t at = 0; at < text.size; at++) {
        uint8_t c = text.data[at];
        if (is_in_string) {
            at += c == '\\';
            is_in_string = c != '"' && c != '\n';
        } else if (depth == 0 && (c == ',' || c == ']')) {
            return at;
        } else if (depth > 0 && (c == '}' || c == ']')) {
            if (--depth == 0) {
                return at + 1;
            }
        } else {
            is_in_string = c == '"';
            depth += c == '{' || c == '[';
        }
    }
    return SIZE_MAX;
}

static struct bytes on_one_line(struct file_reader *reader, struct bytes object)
{
    struct buf *out = &reader->row.out;
    if (first_line_size(object) == object.size) {
        return object;
    }
    reader->row.failed |= buf_reserve(out, object.size) != STATUS_OK;
    bool is_in_string = false, is_escaped = false;
    for (size_t at = 0; at < object.size && !reader->row.failed; at++) {
        uint8_t c = object.data[at];
        out->data[out->size] = c;
        out->size += is_in_string || c > ' ';
        is_in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
    }
    return buf_bytes(out);
}

/* Narrows an object, which may be cut off, to the member that is more than half of it. */
static bool enter_main_member(struct bytes *object, struct scan_string *name)
{
    struct json_reader json = scan_of(*object, NULL);
    for (bool more = json_take(&json, '{'); more && scan_name(&json, name);) {
        const uint8_t *from = json.at;
        bool is_whole = scan_value(&json, NULL);
        size_t size = (size_t)(json.at - from);
        if (size > object->size / 2) {
            *object = bytes_of(from, size);
            return true;
        }
        more = is_whole && json_take(&json, ',');
    }
    return false;
}

/* The path of the array of objects that is most of the document, or NULL. */
static const char *guess_row_path(struct file_reader *reader, struct bytes document)
{
    enum { STEPS_MAX = 8, NAME_BYTES_MAX = 64 };
    const char *path = "";
    struct scan_string name;
    for (int step = 0; step < STEPS_MAX && path != NULL && enter_main_member(&document, &name);
         step++) {
        if (name.is_escaped || name.raw.size > NAME_BYTES_MAX || !utf8_is_valid(name.raw) ||
            memchr(name.raw.data, '\'', name.raw.size) != NULL) {
            break; /* it could not be pasted into a command */
        }
        struct path_steps steps = path_steps_of(name.raw);
        const char *quote =
            name.raw.size > 0 && bytes_equal(path_next(&steps).name, name.raw) ? "" : "\"";
        struct bytes longer =
            arena_format(&reader->arena, "%s%s%s%.*s%s", path, step > 0 ? "." : "", quote,
                         (int)name.raw.size, (const char *)name.raw.data, quote);
        struct json_reader json = scan_of(document, NULL);
        path = (const char *)longer.data;
        if (json_take(&json, '[') && json_take(&json, '{')) {
            return path;
        }
    }
    return NULL;
}

const char *json_rows_advice(struct file_reader *reader, struct bytes document)
{
    bool is_wanted =
        reader->rows == 0 && reader->place == JSON_AT_TOP && reader->options.note != NULL;
    const char *path = is_wanted ? guess_row_path(reader, document) : NULL;
    if (path == NULL) {
        return NULL;
    }
    struct bytes advice =
        arena_format(&reader->arena, ": --row-path '%s' makes a row of each element", path);
    return (const char *)advice.data;
}

/* One of JSON lines ends with its line, any other value where its brackets are closed. */
static enum file_event skip_broken(struct file_reader *reader, size_t good, struct file_row *out)
{
    struct file_text *text = &reader->text;
    size_t size = first_line_size(text->rest);
    bool is_line = reader->place == JSON_AT_TOP &&
                   (text->rest.data[0] != '{' ||
                    scan_trimmed(bytes_of(text->rest.data + 1, size - 1)).size > 0);
    size = is_line ? size : balanced_size(text->rest, 0);
    if (size >= text->rest.size && !text->is_over && text->rest.size <= FILE_ROW_BYTES_MAX) {
        return FILE_NEEDS_INPUT;
    }
    if (size == SIZE_MAX || size > FILE_ROW_BYTES_MAX) {
        return file_reject(out, FILE_FAILED, "invalid JSON: the row has no end");
    }
    out->data = file_text_consume(text, size);
    if (!is_line && text->lines >= out->line) {
        return file_reject(
            out, FILE_BAD_ROW, "invalid JSON in line %" PRIu64 ": skipped up to line %" PRIu64,
            out->line + count_line_ends(bytes_of(out->data.data, good)), text->lines + 1);
    }
    return good >= size
               ? file_reject(out, FILE_BAD_ROW, "invalid JSON: the row is cut off")
               : file_reject(out, FILE_BAD_ROW, "invalid JSON at byte %zu of the row", good + 1);
}

static enum file_event read_json_row(struct file_reader *reader, struct file_row *out)
{
    struct file_text *text = &reader->text;
    struct json_reader json = scan_of(text->rest, NULL);
    struct bytes value;
    bool is_valid = scan_value(&json, &value), is_object = is_valid && value.data[0] == '{';
    if (!is_object && may_go_on(text, &json)) {
        return FILE_NEEDS_INPUT;
    }
    if (!is_object) {
        enum file_event event = skip_broken(reader, value.size, out);
        return is_valid && event == FILE_BAD_ROW
                   ? file_reject(out, event, "the row is not a JSON object")
                   : event;
    }
    out->data = file_text_consume(text, value.size);
    if (!utf8_is_valid(value)) {
        return file_reject(out, FILE_BAD_ROW, "the row is not UTF-8");
    }
    reader->advice = json_rows_advice(reader, value);
    out->data = on_one_line(reader, value);
    return FILE_ROW;
}

/* Passes over what a document has before, or after, the array at the row path. */
static bool pass_wrapper(struct file_reader *reader)
{
    struct file_text *text = &reader->text;
    struct json_reader json = scan_of(text->rest, &reader->scratch);
    struct path_steps steps = path_steps_of(bytes_of_string(reader->options.row_path));
    bool is_before = reader->place == JSON_AT_TOP, is_found = is_before;
    size_t depth = 0;
    arena_reuse(&reader->scratch);
    for (; steps.rest.size > 0; depth++) {
        struct path_step step = path_next(&steps);
        is_found = is_found && path_enter(&json, &step, false) == STATUS_OK;
    }
    size_t size = !is_before                          ? balanced_size(text->rest, depth)
                  : is_found && json_take(&json, '[') ? (size_t)(json.at - text->rest.data)
                                                      : SIZE_MAX;
    if (size != SIZE_MAX) {
        (void)file_text_consume(text, size);
        reader->place = is_before ? JSON_AT_ELEMENT : JSON_AT_TOP;
    }
    return size != SIZE_MAX;
}

static bool pass_punctuation(struct file_reader *reader)
{
    uint8_t next = reader->text.rest.data[0];
    bool is_at_top = reader->place == JSON_AT_TOP;
    if (next == (is_at_top ? '[' : ',')) {
        reader->place = JSON_AT_ELEMENT;
    } else if (next == ']' && !is_at_top) {
        reader->place = reader->options.row_path != NULL ? JSON_AFTER_PATH : JSON_AT_TOP;
    } else if (next != ',') {
        return false;
    }
    (void)file_text_consume(&reader->text, 1);
    return true;
}

static enum file_event end_of_json(const struct file_reader *reader, struct file_row *out)
{
    if (reader->advice != NULL) {
        file_note(reader, "the file is one object%s", reader->advice);
    }
    return reader->place == JSON_AT_TOP
               ? FILE_END
               : file_reject(out, FILE_FAILED, "invalid JSON: a closing bracket is missing");
}

static enum file_event reject_row_path(struct file_reader *reader, struct file_row *out)
{
    const char *advice = json_rows_advice(reader, reader->text.rest);
    return file_reject(out, FILE_FAILED, "there is no array at %s%s", reader->options.row_path,
                       advice != NULL ? advice : "");
}

enum file_event json_rows_next(struct file_reader *reader, struct file_row *out)
{
    struct file_text *text = &reader->text;
    const char *path = reader->options.row_path;
    for (;;) {
        size_t left = scan_trimmed(text->rest).size;
        if (left == 0) {
            return text->is_over ? end_of_json(reader, out) : FILE_NEEDS_INPUT;
        }
        (void)file_text_consume(text, text->rest.size - left);
        out->line = text->lines + 1;
        if (path == NULL || reader->place == JSON_AT_ELEMENT) {
            if (!pass_punctuation(reader)) {
                return read_json_row(reader, out);
            }
        } else if (!pass_wrapper(reader)) {
            return !text->is_over && left <= FILE_ROW_BYTES_MAX ? FILE_NEEDS_INPUT
                   : reader->place == JSON_AT_TOP               ? reject_row_path(reader, out)
                                                                : end_of_json(reader, out);
        }
    }
}
