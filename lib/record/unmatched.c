#include "lib/record/unmatched.h"

#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/text.h"

static size_t append(char out[UNMATCHED_NAME_BYTES], size_t size, struct bytes text)
{
    text = utf8_cut(text, UNMATCHED_NAME_BYTES - 1 - size);
    for (size_t i = 0; i < text.size; i++) {
        out[size++] = (char)text.data[i];
    }
    out[size] = '\0';
    return size;
}

void unmatched_add(struct unmatched *to, struct bytes path, struct bytes name, uint64_t count)
{
    char whole[UNMATCHED_NAME_BYTES];
    size_t size = append(whole, 0, path);
    size = append(whole, size, bytes_of(".", path.size > 0));
    size = append(whole, size, name);
    size_t at = 0;
    while (at < to->count && memcmp(to->names[at].name, whole, size + 1) != 0) {
        at++;
    }
    if (at == UNMATCHED_NAMES_MAX) {
        to->others += count;
        return;
    }
    if (at == to->count) {
        to->names[to->count++] = (struct unmatched_name){0};
        memcpy(to->names[at].name, whole, size + 1);
    }
    to->names[at].count += count;
}

void unmatched_merge(struct unmatched *to, const struct unmatched *from)
{
    for (size_t i = 0; i < from->count; i++) {
        unmatched_add(to, (struct bytes){0}, bytes_of_string(from->names[i].name),
                      from->names[i].count);
    }
    to->others += from->others;
}

uint64_t unmatched_total(const struct unmatched *unmatched)
{
    uint64_t total = unmatched->others;
    for (size_t i = 0; i < unmatched->count; i++) {
        total += unmatched->names[i].count;
    }
    return total;
}

static int compare_names(const void *left, const void *right)
{
    const struct unmatched_name *a = left, *b = right;
    return a->count == b->count ? strcmp(a->name, b->name) : a->count > b->count ? -1 : 1;
}

void unmatched_sort(struct unmatched *unmatched)
{
    array_sort(unmatched->names, unmatched->count, sizeof(*unmatched->names), compare_names);
}

/* ---- as JSON ---- */

void unmatched_write(const struct unmatched *unmatched, const char *key, struct json *json)
{
    json_object_begin(json, key);
    json_object_begin(json, "members");
    for (size_t i = 0; i < unmatched->count; i++) {
        json_key(json, bytes_of_string(unmatched->names[i].name));
        json_number(json, NULL, unmatched->names[i].count);
    }
    json_object_end(json);
    json_number(json, "others", unmatched->others);
    json_object_end(json);
}

void unmatched_append_to_report(const struct unmatched *unmatched, struct json *report)
{
    if (unmatched->count > 0) {
        json_line_end(report);
        json_object_begin(report, NULL);
        unmatched_write(unmatched, "unmatched", report);
        json_object_end(report);
    }
}

/* {"name": */
static bool enter(struct json_reader *json, const char *name)
{
    struct bytes found;
    return json_take(json, '{') && json_read_name(json, &found) == STATUS_OK &&
           bytes_equal(found, bytes_of_string(name));
}

/* "name": 3 */
static bool read_count(struct json_reader *json, struct bytes *out_name, uint64_t *out_count)
{
    struct json_decimal number;
    if (json_read_name(json, out_name) != STATUS_OK || json_peek(json) == '-' ||
        json_read_number(json, &number) != STATUS_OK) {
        return false;
    }
    *out_count = (uint64_t)json_integer(&number, 0);
    return true;
}

void unmatched_add_from_report(struct unmatched *to, struct bytes report)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = report.data,
                               .end = report.data + report.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    struct bytes name;
    uint64_t count = 0;
    bool is_found = false;
    while (!is_found) { /* over the report, and whatever else follows it */
        if (json_skip(&json) != STATUS_OK) {
            return;
        }
        struct json_reader inside = json;
        is_found =
            enter(&inside, "unmatched") && enter(&inside, "members") && json_take(&inside, '{');
        json = is_found ? inside : json;
    }
    for (bool more = true; more && read_count(&json, &name, &count); more = json_take(&json, ',')) {
        unmatched_add(to, (struct bytes){0}, name, count);
    }
    if (json_take(&json, '}') && json_take(&json, ',') && read_count(&json, &name, &count)) {
        to->others += count;
    }
}
