#include "apps/cli/common/args.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "apps/cli/common/text.h"
#include "base/quantity.h"
#include "lib/setting/setting.h"

/* The option that `word` names; *out_value is what stands behind '=', or NULL. */
static const struct arg_option *find_option(const char *word, const struct arg_option *options,
                                            size_t count, const char **out_value)
{
    for (size_t i = 0; i < count; i++) {
        size_t length = strlen(options[i].name);
        if (strncmp(word, options[i].name, length) != 0) {
            continue;
        }
        if (word[length] == '\0' || word[length] == '=') {
            *out_value = word[length] == '=' ? word + length + 1 : NULL;
            return &options[i];
        }
    }
    return NULL;
}

NODISCARD static enum status take_value(const struct arg_option *option, const char *value,
                                        int argc, const char *const *argv, int *at,
                                        const char **out_value, struct error *error)
{
    if (option->value != NULL && *option->value != NULL && !option->repeats) {
        return error_set(error, STATUS_INVALID, "%s is given twice", option->name);
    }
    if (value == NULL) {
        if (*at + 1 >= argc) {
            return error_set(error, STATUS_INVALID, "%s needs a value", option->name);
        }
        value = argv[++*at];
    }
    *out_value = value;
    if (option->value != NULL) {
        *option->value = value;
    }
    if (option->wants_more != NULL && option->wants_more(value)) {
        if (*at + 1 >= argc) {
            return error_set(error, STATUS_INVALID, "%s %s needs a value", option->name, value);
        }
        *option->more = argv[++*at];
    }
    return STATUS_OK;
}

static const char *long_name(const char *word)
{
    return strcmp(word, "-f") == 0   ? "--follow"
           : strcmp(word, "-n") == 0 ? "--count"
           : strcmp(word, "-V") == 0 ? "--version"
                                     : word;
}

NODISCARD static enum status take_option(const char *word, const struct arg_option *options,
                                         size_t count, int argc, const char *const *argv, int *at,
                                         struct args *out, struct error *error)
{
    const char *value;
    const struct arg_option *option = find_option(long_name(word), options, count, &value);
    if (option == NULL) {
        out->unknown = word;
        return error_set(error, STATUS_INVALID, "unknown option %s", word);
    }
    if (out->given_count == ARGS_GIVEN_MAX) {
        return error_set(error, STATUS_INVALID, "too many options, at %s", option->name);
    }
    size_t index = out->given_count++;
    out->given[index] = option->name;
    out->values[index] = "";
    if (option->takes_value || option->value != NULL) {
        return take_value(option, value, argc, argv, at, &out->values[index], error);
    }
    if (value != NULL) {
        return error_set(error, STATUS_INVALID, "%s takes no value", option->name);
    }
    if (option->flag != NULL) {
        *option->flag = true;
    }
    return STATUS_OK;
}

enum status args_parse(int argc, const char *const *argv, const struct arg_option *options,
                       size_t option_count, struct args *out, struct error *error)
{
    *out = (struct args){0};
    bool only_words = false;
    for (int at = 1; at < argc; at++) {
        const char *word = argv[at];
        if (!only_words && strcmp(word, "--") == 0) {
            only_words = true;
        } else if (!only_words && word[0] == '-' && word[1] != '\0') {
            enum status status =
                take_option(word, options, option_count, argc, argv, &at, out, error);
            if (status != STATUS_OK) {
                return status;
            }
        } else if (out->word_count == ARGS_WORDS_MAX) {
            return error_set(error, STATUS_INVALID, "too many arguments, at '%s'", word);
        } else {
            out->words[out->word_count++] = word;
        }
    }
    return STATUS_OK;
}

const char *args_given(const struct args *args, const char *option, size_t index)
{
    for (size_t i = 0; i < args->given_count; i++) {
        if (strcmp(args->given[i], option) == 0 && index-- == 0) {
            return args->values[i];
        }
    }
    return NULL;
}

/* Digits from the beginning of `text`. False: none, or too many. */
static bool take_digits(const char **text, uint64_t *out)
{
    const char *at = *text;
    uint64_t value = 0;
    for (; *at >= '0' && *at <= '9'; at++) {
        uint64_t digit = (uint64_t)(*at - '0');
        if (value > (UINT64_MAX - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    if (at == *text) {
        return false;
    }
    *text = at;
    *out = value;
    return true;
}

enum status args_number(const char *text, const char *what, uint64_t low, uint64_t high,
                        uint64_t *out, struct error *error)
{
    const char *rest = text;
    uint64_t value = 0;
    if (!take_digits(&rest, &value) || *rest != '\0' || value < low || value > high) {
        return error_set(error, STATUS_INVALID,
                         "%s must be a number from %" PRIu64 " to %" PRIu64 ", not '%.60s'", what,
                         low, high, text);
    }
    *out = value;
    return STATUS_OK;
}

enum status args_duration(const char *text, const char *what, uint32_t *out_ms, struct error *error)
{
    uint64_t ms = 0;
    struct error why;
    if (quantity_duration(text, 1000, &ms, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", what, why.text);
    }
    if (ms == 0 || ms > INT32_MAX) {
        return error_set(error, STATUS_INVALID,
                         "%s must be a time from 1ms to 24 days, not '%.60s'", what, text);
    }
    *out_ms = (uint32_t)ms;
    return STATUS_OK;
}

enum { HOUR_MS = 3600 * 1000 };

enum status args_period(const char *text, const char *what, uint64_t bare_ms, uint64_t low_ms,
                        uint64_t high_ms, uint64_t *out_ms, struct error *error)
{
    struct error why;
    if (setting_duration(text, bare_ms, out_ms, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", what, why.text);
    }
    char low[TEXT_DURATION_BYTES], high[TEXT_DURATION_BYTES];
    text_duration(low_ms, low);
    text_duration(high_ms, high);
    return *out_ms >= low_ms && *out_ms <= high_ms
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "%s must be from %s to %s, not '%.60s'", what,
                           low, high, text);
}

enum status args_hours(const char *text, const char *what, uint64_t low, uint64_t high,
                       uint64_t *out, struct error *error)
{
    uint64_t ms = 0;
    if (setting_duration(text, HOUR_MS, &ms, NULL) != STATUS_OK || ms % HOUR_MS != 0 ||
        ms / HOUR_MS < low || ms / HOUR_MS > high) {
        return error_set(error, STATUS_INVALID,
                         "%s must be a number of hours from %" PRIu64 " to %" PRIu64
                         ", or a time such as 48h, 7d or 2w, not '%.60s'",
                         what, low, high, text);
    }
    *out = ms / HOUR_MS;
    return STATUS_OK;
}

enum status args_bytes(const char *text, const char *what, uint64_t low, uint64_t high,
                       uint64_t *out, struct error *error)
{
    uint64_t bytes = 0;
    struct error why;
    if (quantity_bytes(text, &bytes, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", what, why.text);
    }
    if (bytes < low || bytes > high) {
        return error_set(error, STATUS_INVALID,
                         "%s must be from %" PRIu64 " to %" PRIu64 " bytes, not '%.60s'", what, low,
                         high, text);
    }
    *out = bytes;
    return STATUS_OK;
}

enum status args_delay(const char *text, const char *what, uint64_t high_ms, uint64_t *out_ms,
                       struct error *error)
{
    struct error why;
    if (quantity_duration(text, 1000, out_ms, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", what, why.text);
    }
    char high[TEXT_DURATION_BYTES];
    text_duration(high_ms, high);
    return *out_ms <= high_ms ? STATUS_OK
                              : error_set(error, STATUS_INVALID,
                                          "%s must be at most %s, not '%.60s'", what, high, text);
}

enum status args_days(const char *text, const char *what, uint64_t low, uint64_t high,
                      uint64_t *out, struct error *error)
{
    enum { DAY_MS = 24 * 3600 * 1000 };
    uint64_t ms = 0;
    if (quantity_duration(text, DAY_MS, &ms, NULL) != STATUS_OK || ms % DAY_MS != 0 ||
        ms / DAY_MS < low || ms / DAY_MS > high) {
        return error_set(error, STATUS_INVALID,
                         "%s must be a number from %" PRIu64 " to %" PRIu64
                         ", or whole days such as 10d or 2w, not '%.60s'",
                         what, low, high, text);
    }
    *out = ms / DAY_MS;
    return STATUS_OK;
}

enum status args_mebibytes(const char *text, const char *what, uint64_t low, uint64_t high,
                           uint64_t *out, struct error *error)
{
    enum { MIB = 1024 * 1024 };
    if (text[strspn(text, "0123456789")] == '\0') {
        return args_number(text, what, low, high, out, error);
    }
    uint64_t bytes = 0;
    enum status status = args_bytes(text, what, low * MIB, high * MIB, &bytes, error);
    if (status == STATUS_OK) {
        *out = (bytes + MIB - 1) / MIB;
    }
    return status;
}
