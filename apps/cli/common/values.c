#include "apps/cli/common/values.h"

#include <stdarg.h>

#include "base/clock.h"
#include "lib/record/moment.h"

const char *values_text(const struct values *values, const char *option)
{
    return args_given(&values->program->args, option, 0);
}

static const char *text_to_read(const struct values *values, const char *option)
{
    return values->error.status == STATUS_OK ? values_text(values, option) : NULL;
}

uint64_t values_number(struct values *values, const char *option, uint64_t low, uint64_t high,
                       uint64_t fallback)
{
    const char *text = text_to_read(values, option);
    uint64_t value = 0;
    return text != NULL && args_number(text, option, low, high, &value, &values->error) == STATUS_OK
               ? value
               : fallback;
}

uint64_t values_bytes(struct values *values, const char *option, uint64_t low, uint64_t high,
                      uint64_t fallback)
{
    const char *text = text_to_read(values, option);
    uint64_t value = 0;
    return text != NULL && args_bytes(text, option, low, high, &value, &values->error) == STATUS_OK
               ? value
               : fallback;
}

uint64_t values_duration(struct values *values, const char *option, uint64_t high_ms,
                         uint64_t fallback)
{
    const char *text = text_to_read(values, option);
    uint64_t ms = 0;
    return text != NULL && args_delay(text, option, high_ms, &ms, &values->error) == STATUS_OK
               ? ms
               : fallback;
}

uint64_t values_time(struct values *values, const char *option, uint64_t fallback)
{
    const char *text = text_to_read(values, option);
    struct error why;
    uint64_t ms = fallback;
    if (text != NULL && moment_read(text, clock_unix_ms(), &ms, &why) != STATUS_OK) {
        values_require(values, false, "%s: %s", option, why.text);
        return fallback;
    }
    return ms;
}

void values_require(struct values *values, bool holds, const char *format, ...)
{
    if (!holds && values->error.status == STATUS_OK) {
        va_list arguments;
        va_start(arguments, format);
        values->error.status = STATUS_INVALID;
        (void)vsnprintf(values->error.text, sizeof(values->error.text), format, arguments);
        va_end(arguments);
    }
}

void values_exclusive(struct values *values, const char *option, const char *other)
{
    values_require(values,
                   values_text(values, option) == NULL || values_text(values, other) == NULL,
                   "%s and %s are mutually exclusive", option, other);
}

int values_finish(const struct values *values)
{
    return values->error.status == STATUS_OK
               ? EXIT_CODE_OK
               : program_fail(values->program, WEIR_INVALID, "%s", values->error.text);
}
