#include "apps/console/request/filter.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "apps/console/request/gzip.h"
#include "lib/delivery/spec/path.h"

enum {
    PATTERN_BYTES_MAX = 1024,
    HEAP_KIB = 16 * 1024,
    STEPS_MAX = 4000000,
    STEPS_PER_BYTE = 2,
    BYTES_PER_STEP = 16
};

/* PCRE2 and not regexec(), whose time and memory cannot be limited. */
struct pattern {
    pcre2_code *code;
    pcre2_match_context *context;
    pcre2_match_data *data;
    int64_t steps_left; /* for this record */
    size_t position;
};

/* PCRE2's own limit starts anew at each position of the text, and does not count runs of characters. */
static int on_step(pcre2_callout_block *step, void *context)
{
    struct pattern *pattern = context;
    size_t run =
        step->current_position > pattern->position ? step->current_position - pattern->position : 0;
    pattern->position = step->current_position;
    pattern->steps_left -= 1 + (int64_t)(run / BYTES_PER_STEP);
    return pattern->steps_left > 0 ? 0 : PCRE2_ERROR_CALLOUT;
}

static enum status compile(struct pattern *pattern, struct bytes text, struct error *error)
{
    int code = 0;
    size_t offset = 0;
    if (text.size > PATTERN_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "match is longer than %d bytes", PATTERN_BYTES_MAX);
    }
    pattern->code =
        pcre2_compile(text.data, text.size, PCRE2_DOTALL | PCRE2_NEVER_UTF | PCRE2_AUTO_CALLOUT,
                      &code, &offset, NULL);
    if (pattern->code == NULL) {
        PCRE2_UCHAR why[128];
        (void)pcre2_get_error_message(code, why, sizeof(why));
        return error_set(error, STATUS_INVALID, "match is not a regular expression: %s",
                         (const char *)why);
    }
    pattern->context = pcre2_match_context_create(NULL);
    pattern->data = pcre2_match_data_create(1, NULL);
    if (pattern->context == NULL || pattern->data == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)pcre2_set_heap_limit(pattern->context, HEAP_KIB);
    (void)pcre2_set_callout(pattern->context, on_step, pattern);
    return STATUS_OK;
}

enum status record_filter_open(struct record_filter *filter, const struct params *params,
                               struct arena *arena, struct error *error)
{
    struct bytes match = params_bytes(params, "match");
    const char *path = (const char *)params_bytes(params, "path").data;
    *filter = (struct record_filter){.key = params_bytes(params, "key"),
                                     .value = (const char *)params_bytes(params, "value").data};
    path += path[0] == '$'; /* user.id, .user.id and $.user.id are the same */
    if (path[0] != '\0') {
        filter->path =
            (const char *)arena_format(arena, "%s%s", path[0] == '.' ? "" : ".", path).data;
    } else if (filter->value[0] != '\0') {
        return error_set(error, STATUS_INVALID, "a value needs a path, such as .user.id");
    }
    filter->pattern = match.size > 0 ? arena_take(arena, sizeof(*filter->pattern)) : NULL;
    if (arena->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = filter->path != NULL ? path_check(filter->path, error) : STATUS_OK;
    return status == STATUS_OK && filter->pattern != NULL ? compile(filter->pattern, match, error)
                                                          : status;
}

void record_filter_release(struct record_filter *filter)
{
    if (filter->pattern != NULL) {
        pcre2_match_data_free(filter->pattern->data);
        pcre2_match_context_free(filter->pattern->context);
        pcre2_code_free(filter->pattern->code);
    }
    buf_release(&filter->plain);
    arena_release(&filter->scratch);
}

bool record_filter_is_empty(const struct record_filter *filter)
{
    return filter->key.size == 0 && filter->pattern == NULL && filter->path == NULL;
}

static bool has_value(struct record_filter *filter, struct bytes data)
{
    struct bytes wanted = bytes_of_string(filter->value), found;
    bool is_quoted =
        wanted.size > 2 && wanted.data[0] == '"' && wanted.data[wanted.size - 1] == '"';
    arena_reuse(&filter->scratch);
    return path_find(filter->path, data, &filter->scratch, &found) == STATUS_OK &&
           (wanted.size == 0 ||
            bytes_equal(found, is_quoted ? bytes_of(wanted.data + 1, wanted.size - 2) : wanted));
}

enum status record_filter_test(struct record_filter *filter, const struct weir_read_record *record)
{
    struct bytes data =
        record->data_size > 0 ? bytes_of(record->data, record->data_size) : bytes_of_string("");
    struct pattern *pattern = filter->pattern;
    if (filter->key.size > 0 &&
        !bytes_equal(filter->key, bytes_of(record->key, record->key_size))) {
        return STATUS_NOT_FOUND;
    }
    if ((pattern != NULL || filter->path != NULL) && gzip_is_packed(data)) {
        status_ignore(gzip_unpack(data, UNPACKED_BYTES_MAX, &filter->plain),
                      "its start is searched");
        data = filter->plain.size > 0 ? buf_bytes(&filter->plain) : data;
    }
    if (filter->path != NULL && !has_value(filter, data)) {
        return STATUS_NOT_FOUND;
    }
    if (pattern == NULL) {
        return STATUS_OK;
    }
    pattern->steps_left = STEPS_MAX + STEPS_PER_BYTE * (int64_t)data.size;
    int code =
        pcre2_match(pattern->code, data.data, data.size, 0, 0, pattern->data, pattern->context);
    return code >= 0 ? STATUS_OK : code == PCRE2_ERROR_NOMATCH ? STATUS_NOT_FOUND : STATUS_LIMIT;
}

enum status csv_write_cell(struct bytes text, const char *end, struct buf *out)
{
    if (buf_reserve(out, 2 * text.size + 3) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    out->data[out->size++] = '"';
    if (text.size > 0 && text.data[0] != '\0' && strchr("=+-@\t\r\n", text.data[0]) != NULL) {
        out->data[out->size++] = '\'';
    }
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"') {
            out->data[out->size++] = '"';
        }
        out->data[out->size++] = text.data[i];
    }
    out->data[out->size++] = '"';
    return buf_append(out, end, strlen(end));
}
