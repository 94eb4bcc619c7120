#include "lib/delivery/spec/path.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "lib/record/path.h"
#include "lib/record/times.h"

enum { NAME_BYTES_MAX = 256, FORMAT_BYTES = 64, TEXT_BYTES = 256 };

/* The part before any filter. */
static struct bytes steps_of(const char *path)
{
    const char *at = path;
    for (char quote = 0; *at != '\0' && (quote != 0 || (*at != ' ' && *at != '|')); at++) {
        if (quote != 0 ? *at == quote : *at == '"' || *at == '\'') {
            quote = (char)(quote ^ *at);
        }
    }
    return bytes_of(path, (size_t)(at - path));
}

/* .name, ["name"] or [0]. Any other step is left to jq, for which .a-b is a difference. */
static bool is_plain_jq(const struct path_step *step)
{
    struct bytes name = step->name;
    bool is_plain = step->is_quoted ? memcmp(name.data - 2, "[\"", 2) == 0
                                    : step->kind == PATH_MEMBER || step->kind == PATH_INDEX;
    for (size_t i = 0; is_plain && i < name.size; i++) {
        uint8_t c = name.data[i];
        is_plain = step->is_quoted ? c != '\\' : isalnum(c) != 0 || c == '_';
    }
    return is_plain && name.size <= NAME_BYTES_MAX;
}

/* Behind the steps: nothing, or | strftime("FORMAT"). */
static bool take_format(const char *at, char out[FORMAT_BYTES])
{
    static const char begins[] = "strftime(\"";
    out[0] = '\0';
    at += strspn(at, " ");
    if (*at == '\0') {
        return true;
    }
    if (*at != '|') {
        return false;
    }
    at += 1 + strspn(at + 1, " ");
    if (strncmp(at, begins, sizeof(begins) - 1) != 0) {
        return false;
    }
    at += sizeof(begins) - 1;
    const char *end = strchr(at, '"');
    size_t length = end == NULL ? FORMAT_BYTES : (size_t)(end - at);
    if (length == 0 || length >= FORMAT_BYTES || strcmp(end, "\")") != 0) {
        return false;
    }
    memcpy(out, at, length);
    out[length] = '\0';
    return true;
}

enum status path_check(const char *path, struct error *error)
{
    char format[FORMAT_BYTES];
    struct bytes text = steps_of(path);
    struct path_steps steps = path_steps_of(text);
    bool is_valid = path_is_valid(text) && (steps.has_root || *path == '.' || *path == '[');
    while (is_valid && !steps.has_root && steps.rest.size > 0) {
        struct path_step step = path_next(&steps);
        is_valid = is_plain_jq(&step);
    }
    if (!is_valid || !take_format(path + text.size, format)) {
        return error_set(
            error, STATUS_INVALID,
            "'%s' is invalid: a partition key is a path such as .user.id, or .ts|strftime(\"%%Y\")",
            path);
    }
    return STATUS_OK;
}

/* ---- in a record ---- */

/* strftime() with what a user wrote: it reads nothing but `tm`, whatever stands there. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
static size_t write_time(const char *format, const struct tm *tm, char out[TEXT_BYTES])
{
    return strftime(out, TEXT_BYTES, format, tm);
}
#pragma GCC diagnostic pop

/* A number counts seconds, as in jq, unless that would be beyond the year 9999. */
static bool read_unix_time(struct bytes value, bool is_quoted, time_t *out)
{
    char number[32] = "?", *end = NULL;
    int64_t us = 0;
    if (value.size < sizeof(number)) {
        memcpy(number, value.data, value.size);
    }
    double seconds = strtod(number, &end);
    bool is_date = is_quoted && strspn(number, "0123456789") == 8 &&
                   times_read_timestamp(value, true, &us) == NULL; /* "20260201" */
    if (!is_date && *end == '\0' && seconds >= -62135596800.0 && seconds < 253402300800.0) {
        *out = (time_t)seconds;
        return true;
    }
    bool is_time = times_read_timestamp(value, true, &us) == NULL;
    *out = (time_t)times_floor(us, SECOND_US);
    return is_time;
}

static enum status format_time(const char *format, bool is_quoted, struct arena *arena,
                               struct bytes *value)
{
    char text[TEXT_BYTES];
    time_t at;
    if (!read_unix_time(*value, is_quoted, &at)) {
        return STATUS_VALIDATION;
    }
    struct tm tm;
    if (gmtime_r(&at, &tm) == NULL) {
        return STATUS_NOT_FOUND;
    }
    size_t length = write_time(format, &tm, text);
    *value = arena_copy(arena, bytes_of(text, length));
    return length == 0 ? STATUS_NOT_FOUND : value->data == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

/* Of what path_text() has found. Only a string with escapes lies outside the record. */
static bool was_string(struct bytes record, struct bytes value)
{
    uintptr_t before = (uintptr_t)value.data - (uintptr_t)record.data - 1;
    return before >= record.size || record.data[before] == '"';
}

enum status path_find(const char *path, struct bytes record, struct arena *arena, struct bytes *out)
{
    char format[FORMAT_BYTES];
    struct bytes steps = steps_of(path), value = {0};
    enum status status = path_text(steps, record, arena, &value);
    if (status == STATUS_OK && take_format(path + steps.size, format) && format[0] != '\0') {
        status = format_time(format, was_string(record, value), arena, &value);
    }
    if (status == STATUS_OK) {
        *out = value;
    }
    return status;
}
