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

static void find_array_of_objects(struct file_reader *reader, struct bytes object)
{
    struct json_reader json = scan_of(object, NULL);
    struct scan_string name;
    struct bytes value;
    for (bool more = json_take(&json, '{');
         more && scan_name(&json, &name) && scan_value(&json, &value);
         more = json_take(&json, ',')) {
        struct json_reader inner = scan_of(value, NULL);
        if (value.size > object.size / 2 && json_take(&inner, '[') && json_take(&inner, '{')) {
            reader->only_array = arena_copy(&reader->arena, name.raw);
        }
    }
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
        return file_reject(out, FILE_BAD_ROW, "the row is not UTF-8: convert the file with iconv");
    }
    if (reader->rows == 0 && reader->place == JSON_AT_TOP && reader->options.note != NULL) {
        find_array_of_objects(reader, value);
    }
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
    if (reader->rows == 1 && reader->only_array.size > 0) {
        file_note(reader, "the file is one object: --row-path '%s' makes a row of each element",
                  (const char *)reader->only_array.data);
    }
    return reader->place == JSON_AT_TOP
               ? FILE_END
               : file_reject(out, FILE_FAILED, "invalid JSON: a closing bracket is missing");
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
                   : reader->place == JSON_AT_TOP
                       ? file_reject(out, FILE_FAILED, "there is no array at %s", path)
                       : end_of_json(reader, out);
        }
    }
}
