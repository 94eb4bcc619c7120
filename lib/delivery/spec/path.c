#include "lib/delivery/spec/path.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "lib/delivery/spec/scan.h"

enum { STEP_BYTES = 257, FORMAT_BYTES = 64, TEXT_BYTES = 256 };

/* One step into the record, or the end of the steps. */
struct step {
    enum { STEP_END, STEP_MEMBER, STEP_ITEM, STEP_BAD } kind;
    char member[STEP_BYTES];
    unsigned long item;
};

static bool is_name(char c)
{
    return isalnum((unsigned char)c) != 0 || c == '_';
}

/* ["member"] or [0], from behind the bracket on. */
static void take_bracket(const char **at, struct step *out)
{
    if (**at == '"') {
        const char *end = strchr(*at + 1, '"');
        size_t length = end == NULL ? 0 : (size_t)(end - *at - 1);
        if (end != NULL && end[1] == ']' && length < STEP_BYTES &&
            memchr(*at, '\\', length + 1) == NULL) {
            memcpy(out->member, *at + 1, length);
            out->member[length] = '\0';
            out->kind = STEP_MEMBER;
            *at = end + 2;
        }
    } else if (isdigit((unsigned char)**at) != 0) {
        char *end = NULL;
        out->item = strtoul(*at, &end, 10);
        if (*end == ']') {
            out->kind = STEP_ITEM;
            *at = end + 1;
        }
    }
}

static struct step take_step(const char **at, bool first)
{
    struct step step = {.kind = STEP_BAD};
    if (**at == '\0' || **at == '|' || **at == ' ') {
        step.kind = first ? STEP_BAD : STEP_END;
    } else if (**at == '[') {
        (*at)++;
        take_bracket(at, &step);
    } else if (**at == '.' && (*at)[1] == '[') {
        *at += 2;
        take_bracket(at, &step);
    } else if (**at == '.' && is_name((*at)[1])) {
        const char *from = ++*at;
        while (is_name(**at)) {
            (*at)++;
        }
        size_t length = (size_t)(*at - from);
        if (length < STEP_BYTES) {
            memcpy(step.member, from, length);
            step.member[length] = '\0';
            step.kind = STEP_MEMBER;
        }
    }
    return step;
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
    const char *at = path;
    char format[FORMAT_BYTES];
    struct step step = take_step(&at, true);
    while (step.kind == STEP_MEMBER || step.kind == STEP_ITEM) {
        step = take_step(&at, false);
    }
    if (step.kind == STEP_BAD || !take_format(at, format)) {
        return error_set(
            error, STATUS_INVALID,
            "'%s' is invalid: a partition key is a path such as .user.id, or .ts|strftime(\"%%Y\")",
            path);
    }
    return STATUS_OK;
}

/* ---- in a record ---- */

/* To the member's value. NOT_FOUND: behind the object. */
static enum status enter_member(struct json_reader *json, const char *name)
{
    if (!json_take(json, '{')) {
        return STATUS_NOT_FOUND;
    }
    if (json_take(json, '}')) {
        return STATUS_NOT_FOUND;
    }
    do {
        struct bytes found;
        enum status status = json_read_name(json, &found);
        if (status != STATUS_OK) {
            return status;
        }
        (void)json_peek(json);
        if (bytes_equal(found, bytes_of_string(name))) {
            return STATUS_OK;
        }
        if (!scan_value(json, NULL)) {
            return STATUS_INVALID;
        }
    } while (json_take(json, ','));
    return json_take(json, '}') ? STATUS_NOT_FOUND : STATUS_INVALID;
}

static enum status enter_item(struct json_reader *json, unsigned long item)
{
    if (!json_take(json, '[') || json_take(json, ']')) {
        return STATUS_NOT_FOUND;
    }
    for (; item > 0; item--) {
        if (!scan_value(json, NULL)) {
            return STATUS_INVALID;
        }
        if (!json_take(json, ',')) {
            return STATUS_NOT_FOUND;
        }
    }
    (void)json_peek(json);
    return STATUS_OK;
}

static enum status read_value(struct json_reader *json, struct bytes *out)
{
    uint8_t first = json_peek(json);
    const uint8_t *from = json->at;
    if (first == '"') {
        enum status status = json_read_string(json, out);
        return status == STATUS_OK && out->size == 0 ? STATUS_NOT_FOUND : status;
    }
    if (first == '{' || first == '[' || first == 'n') {
        return STATUS_NOT_FOUND;
    }
    enum status status = json_skip(json);
    *out = bytes_of(from, (size_t)(json->at - from));
    return status;
}

/* strftime() with what a user wrote: it reads nothing but `tm`, whatever stands there. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
static size_t write_time(const char *format, const struct tm *tm, char out[TEXT_BYTES])
{
    return strftime(out, TEXT_BYTES, format, tm);
}
#pragma GCC diagnostic pop

static enum status format_time(const char *format, struct arena *arena, struct bytes *value)
{
    char number[32], text[TEXT_BYTES], *end = NULL;
    if (value->size >= sizeof(number)) {
        return STATUS_VALIDATION;
    }
    memcpy(number, value->data, value->size);
    number[value->size] = '\0';
    double seconds = strtod(number, &end);
    if (*end != '\0' || !(seconds >= -62135596800.0 && seconds < 253402300800.0)) {
        return STATUS_VALIDATION;
    }
    time_t at = (time_t)seconds;
    struct tm tm;
    if (gmtime_r(&at, &tm) == NULL) {
        return STATUS_NOT_FOUND;
    }
    size_t length = write_time(format, &tm, text);
    *value = arena_copy(arena, bytes_of(text, length));
    return length == 0 ? STATUS_NOT_FOUND : value->data == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

enum status path_find(const char *path, struct bytes record, struct arena *arena, struct bytes *out)
{
    struct json_reader json = {.at = record.data,
                               .end = record.data + record.size,
                               .arena = arena,
                               .depth_max = JSON_DEPTH_MAX};
    char format[FORMAT_BYTES];
    enum status status =
        json_peek(&json) == '{' || json_peek(&json) == '[' ? STATUS_OK : STATUS_INVALID;
    struct step step = take_step(&path, true);
    while (status == STATUS_OK && step.kind != STEP_END) {
        status = step.kind == STEP_MEMBER ? enter_member(&json, step.member)
                 : step.kind == STEP_ITEM ? enter_item(&json, step.item)
                                          : STATUS_INVALID;
        step = take_step(&path, false);
    }
    struct bytes value = {0};
    if (status == STATUS_OK) {
        status = read_value(&json, &value);
    }
    if (status == STATUS_OK && take_format(path, format) && format[0] != '\0') {
        status = format_time(format, arena, &value);
    }
    if (status == STATUS_OK) {
        *out = value;
    }
    return status;
}
