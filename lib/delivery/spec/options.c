#include "lib/delivery/spec/options.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/date.h"
#include "base/split.h"

#define FIELD(name)      .offset = offsetof(struct spec, name), .size = sizeof(((struct spec *)0)->name)
#define IS(option, name) ((option)->offset == offsetof(struct spec, name))

const struct spec_option spec_options[SPEC_OPTION_COUNT] = {
#define X(name, value, type, fallback, label, help, ...) \
    {SETTING_ROW(name, value, type, fallback, label, help), __VA_ARGS__},
    SPEC_OPTIONS(X)
#undef X
};

const struct spec_option *spec_option_find(struct bytes name)
{
    for (size_t i = 0; i < SPEC_OPTION_COUNT; i++) {
        if (bytes_are(name, spec_options[i].row.name)) {
            return &spec_options[i];
        }
    }
    return NULL;
}

static unsigned destinations_of(const struct spec *spec, enum target_type type)
{
    if (spec->invokes && (type == TARGET_FUNCTION || type == TARGET_TYPES)) {
        return spec->from_queue ? TO_FUNCTION_FROM_QUEUE : TO_FUNCTION;
    }
    return type == TARGET_TYPES ? TO_ANY : 1u << type;
}

bool spec_option_applies(const struct spec_option *option, const struct spec *spec,
                         enum target_type type)
{
    return (option->to & destinations_of(spec, type)) != 0;
}

/* The first row with its field: --table for --index. */
static const struct spec_option *first_name_of(const struct spec_option *option)
{
    const struct spec_option *first = spec_options;
    while (first->offset != option->offset) {
        first++;
    }
    return first;
}

/* ---- values ---- */

static const char *default_of(const struct spec_option *option, const struct spec *spec,
                              enum target_type type)
{
    if (IS(option, interval_ms) && (spec->invokes || spec_keeps_keys(spec))) {
        return spec->invokes ? "0ms" : "1s";
    }
    if (IS(option, format) && (spec->columns[0] != '\0' || type == TARGET_ICEBERG)) {
        return "snappy"; /* as most programs write such files */
    }
    if (IS(option, batch) && spec->invokes) {
        return spec->from_queue ? "10" : "100";
    }
    return IS(option, concurrency) && spec->from_queue ? "5" : option->row.fallback;
}

static uint64_t number_of(const struct spec_option *option, const struct spec *spec)
{
    const void *at = (const char *)spec + option->offset;
    return option->row.type == SETTING_FLAG     ? *(const bool *)at
           : option->row.type == SETTING_CHOICE ? *(const unsigned *)at
                                                : *(const uint64_t *)at;
}

/* Of any option but --partition. It is in the definition or in `room`. */
static const char *value_of(const struct spec_option *option, const struct spec *spec,
                            char room[SETTING_TEXT_BYTES])
{
    const char *text = (const char *)spec + option->offset;
    if (option->row.type != SETTING_TEXT) {
        uint64_t number = number_of(option, spec);
        setting_write(&option->row, number, room);
        return number == 0 && option->row.fallback[0] == '\0' && !spec->from_queue ? "" : room;
    }
    if (IS(option, from)) {
        date_write(room, SETTING_TEXT_BYTES, DATE_ISO_MS, spec->from_ms);
        return spec->from == SPEC_AT_TIMESTAMP ? room
               : spec->from == SPEC_LATEST     ? "latest"
                                               : "trim-horizon";
    }
    if (IS(option, delimiter)) {
        return spec->delimit == SPEC_DELIMIT_NEVER ? "none" : strcmp(text, "\n") == 0 ? "" : text;
    }
    if (IS(option, splitter) && spec->split != SPEC_SPLIT_DELIMITER) {
        return spec->split == SPEC_SPLIT_JSON ? "json" : "none";
    }
    if (IS(option, columns) && spec->infers_columns) {
        return "auto";
    }
    return IS(option, input_delimiter) && text[0] == '\t' ? "\\t"
           : text[0] == '\0'                              ? option->row.fallback
                                                          : text;
}

bool spec_option_has_default(const struct spec_option *option, const struct spec *spec,
                             enum target_type type)
{
    char room[SETTING_TEXT_BYTES];
    return IS(option, keys)
               ? spec->key_count == 0 || spec->routes
               : strcmp(value_of(option, spec, room), default_of(option, spec, type)) == 0;
}

static bool is_without_its_other(const struct spec_option *option, const struct spec *spec)
{
    return option->with != NULL &&
           spec_option_has_default(spec_option_find(bytes_of_string(option->with)), spec,
                                   TARGET_TYPES);
}

bool spec_option_text(const struct spec_option *option, const struct spec *spec,
                      enum target_type type, char out[SPEC_OPTION_TEXT_BYTES])
{
    static_assert(SPEC_OPTION_TEXT_BYTES > SPEC_KEYS_MAX * (SPEC_NAME_BYTES + SPEC_PATH_BYTES) &&
                      (int)SPEC_OPTION_TEXT_BYTES >= SPEC_COLUMNS_BYTES,
                  "every value fits");
    const struct spec_option *first = first_name_of(option);
    char room[SETTING_TEXT_BYTES];
    (void)snprintf(out, SPEC_OPTION_TEXT_BYTES, "%s",
                   IS(option, keys) ? "" : value_of(option, spec, room));
    for (size_t i = 0, size = 0; IS(option, keys) && i < spec->key_count; i++) {
        size += (size_t)snprintf(out + size, SPEC_OPTION_TEXT_BYTES - size, "%s%s=%s",
                                 i > 0 ? "," : "", spec->keys[i].name, spec->keys[i].path);
    }
    return spec_option_applies(option, spec, type) && !is_without_its_other(option, spec) &&
           !spec_option_has_default(option, spec, type) &&
           (first == option || !spec_option_applies(first, spec, type));
}

static enum status set_text(const struct spec_option *option, const char *text, struct spec *spec,
                            struct error *error)
{
    if (IS(option, keys)) {
        return spec_parse_keys(text, spec, error);
    }
    if (IS(option, delimiter)) {
        spec->delimit = strcmp(text, "none") == 0 ? SPEC_DELIMIT_NEVER : SPEC_DELIMIT_MISSING;
        text = spec->delimit == SPEC_DELIMIT_NEVER || text[0] == '\0' ? "\n" : text;
    } else if (IS(option, splitter)) {
        spec->split = strcmp(text, "json") == 0   ? SPEC_SPLIT_JSON
                      : strcmp(text, "none") == 0 ? SPEC_SPLIT_NONE
                                                  : SPEC_SPLIT_DELIMITER;
        text = spec->split == SPEC_SPLIT_DELIMITER ? text : "";
    } else if (IS(option, columns)) {
        spec->infers_columns &= strcmp(text, "auto") == 0;
    } else if (IS(option, input_delimiter) && strcmp(text, "\\t") == 0) {
        text = "\t";
    } else if (IS(option, error_prefix) && text[0] == '\0') {
        text = option->row.fallback;
    }
    if (strlen(text) >= option->size) {
        return error_set(error, STATUS_INVALID, "--%s is longer than %zu bytes", option->row.name,
                         option->size - 1);
    }
    char *at = (char *)spec + option->offset;
    memset(at, 0, option->size);
    memcpy(at, text, strlen(text) + 1);
    return STATUS_OK;
}

enum status spec_option_set(const struct spec_option *option, const char *text, struct spec *spec,
                            struct error *error)
{
    CHECK(!IS(option, from));
    if (option->row.type == SETTING_TEXT) {
        return set_text(option, text, spec, error);
    }
    void *at = (char *)spec + option->offset;
    uint64_t number = 0;
    enum status status = setting_read(&option->row, text, &number, error);
    if (status == STATUS_OK && option->row.type == SETTING_FLAG) {
        *(bool *)at = number != 0;
    } else if (status == STATUS_OK && option->row.type == SETTING_CHOICE) {
        *(unsigned *)at = (unsigned)number;
    } else if (status == STATUS_OK) {
        *(uint64_t *)at = number;
    }
    return status;
}

void spec_option_reset(const struct spec_option *option, enum target_type type, struct spec *spec)
{
    const char *text = default_of(option, spec, type);
    if (IS(option, from) || (option->row.type != SETTING_TEXT && text[0] == '\0')) {
        memset((char *)spec + option->offset, 0, option->size);
    } else {
        CHECK(spec_option_set(option, text, spec, NULL) == STATUS_OK);
    }
}

/* ---- refusals ---- */

static enum status refuse_option(const struct spec_option *option, const struct spec *spec,
                                 enum target_type type, struct error *error)
{
    const char *name = option->row.name;
    if ((destinations_of(spec, type) & TO_CALLS) != 0) {
        return error_set(error, STATUS_INVALID,
                         "--%s does not apply to a delivery from a %s to a function", name,
                         spec->from_queue ? "queue" : "stream");
    }
    char others[160] = "";
    for (size_t i = 0, size = 0; i < TARGET_TYPES; i++) {
        if ((option->to >> i & 1) != 0 && i != TARGET_FUNCTION) {
            size += (size_t)snprintf(others + size, sizeof(others) - size, "%s%s",
                                     size > 0 ? ", " : "", target_type_words[i]);
        }
    }
    return error_set(error, STATUS_INVALID,
                     "--%s does not apply to a target of type %s: it applies only to %s", name,
                     target_type_words[type],
                     others[0] != '\0' ? others : "a delivery that is created with --invoke");
}

enum status spec_option_check(const struct spec_option *option, const struct spec *spec,
                              enum target_type type, struct error *error)
{
    CHECK(type < TARGET_TYPES);
    if (!spec_option_applies(option, spec, type)) {
        return refuse_option(option, spec, type, error);
    }
    return is_without_its_other(option, spec) && !spec_option_has_default(option, spec, type)
               ? error_set(error, STATUS_INVALID, "--%s needs --%s", option->row.name, option->with)
               : STATUS_OK;
}

enum status spec_check_options(const struct spec *spec, enum target_type type, struct error *error)
{
    CHECK(type < TARGET_TYPES);
    bool is_strict = ((1u << type) & (TO_WEIR | TO_MESSAGES)) != 0;
    for (const struct spec_option *at = spec_options; at < spec_options + SPEC_OPTION_COUNT; at++) {
        if ((is_strict || at->is_essential) && !spec_option_applies(at, spec, type) &&
            first_name_of(at) == at && !is_without_its_other(at, spec) &&
            !spec_option_has_default(at, spec, type)) {
            return refuse_option(at, spec, type, error);
        }
    }
    return STATUS_OK;
}

#undef FIELD
#undef IS
