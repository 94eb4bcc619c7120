#include "apps/cli/common/args.h"

#include <inttypes.h>
#include <string.h>

#include "base/nearest.h"
#include "base/quantity.h"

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
                                        struct error *error)
{
    if (*option->value != NULL) {
        return error_set(error, STATUS_INVALID, "%s is given twice", option->name);
    }
    if (value == NULL) {
        if (*at + 1 >= argc) {
            return error_set(error, STATUS_INVALID, "%s needs a value", option->name);
        }
        value = argv[++*at];
    }
    *option->value = value;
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
        struct nearest near = nearest_to(word, strcspn(word, "="));
        for (size_t i = 0; i < count; i++) {
            nearest_offer(&near, options[i].name);
        }
        bool is_likely = strlen(word) > 3 && nearest_is_likely(&near);
        return error_set(error, STATUS_INVALID, "there is no option %s%s%s (--help lists them)",
                         word, is_likely ? "; did you mean " : "", is_likely ? near.word : "");
    }
    if (out->given_count == ARGS_GIVEN_MAX) {
        return error_set(error, STATUS_INVALID, "%s is one option too many", option->name);
    }
    out->given[out->given_count++] = option->name;
    if (option->flag == NULL) {
        return take_value(option, value, argc, argv, at, error);
    }
    if (value != NULL) {
        return error_set(error, STATUS_INVALID, "%s takes no value", option->name);
    }
    *option->flag = true;
    return STATUS_OK;
}

enum status args_parse(int argc, const char *const *argv, const struct arg_option *options,
                       size_t option_count, struct args *out, struct error *error)
{
    struct args args = {0};
    bool only_words = false;
    for (int at = 1; at < argc; at++) {
        const char *word = argv[at];
        if (!only_words && strcmp(word, "--") == 0) {
            only_words = true;
        } else if (!only_words && word[0] == '-' && word[1] != '\0') {
            enum status status =
                take_option(word, options, option_count, argc, argv, &at, &args, error);
            if (status != STATUS_OK) {
                return status;
            }
        } else if (args.word_count == ARGS_WORDS_MAX) {
            return error_set(error, STATUS_INVALID, "'%s' is one word too many", word);
        } else {
            args.words[args.word_count++] = word;
        }
    }
    *out = args;
    return STATUS_OK;
}

bool args_usage_names(const char *usage, const char *option)
{
    size_t length = strlen(option);
    for (const char *at = strstr(usage, option); at != NULL; at = strstr(at + length, option)) {
        char next = at[length];
        if ((next < 'a' || next > 'z') && next != '-') {
            return true;
        }
    }
    return false;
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

enum status args_hours(const char *text, const char *what, uint64_t low, uint64_t high,
                       uint64_t *out, struct error *error)
{
    enum { HOUR_MS = 3600 * 1000 };
    uint64_t ms = 0;
    if (quantity_duration(text, HOUR_MS, &ms, NULL) != STATUS_OK || ms % HOUR_MS != 0 ||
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
