/* Functions whose values in Flink are not those of the Kinesis dialect. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "lib/sql/operator/functions.h"

/* A start of 0 is the first character, too, and a negative one counts from the end. */
static enum fault substring(struct scalar *s, const union cell *a, union cell *out)
{
    struct bytes text = a[0].text;
    int64_t start = a[1].integer, length = s->e->argument_count > 2 ? a[2].integer : INT64_MAX;
    int64_t skipped = start < 0 ? utf8_length(text) + start : start - (start > 0);
    s->is_null = length < 0;
    return scalar_substring(s,
                            (union cell[]){a[0],
                                           {.integer = skipped < 0 ? INT64_MAX : skipped + 1},
                                           {.integer = length < 0 ? 0 : length}},
                            out);
}

static enum fault left(struct scalar *s, const union cell *a, union cell *out)
{
    out->text = bytes_of("", 0);
    return a[1].integer < 0 ? FAULT_NONE : scalar_left(s, a, out);
}

static enum fault right(struct scalar *s, const union cell *a, union cell *out)
{
    out->text = bytes_of("", 0);
    return a[1].integer < 0 ? FAULT_NONE : scalar_right(s, a, out);
}

static bool cannot_pad(const struct scalar *s, const union cell *a)
{
    return a[1].integer < 0 || (s->e->argument_count > 2 && a[2].text.size == 0);
}

static enum fault pad_left(struct scalar *s, const union cell *a, union cell *out)
{
    s->is_null = cannot_pad(s, a);
    return s->is_null ? FAULT_NONE : scalar_pad_left(s, a, out);
}

static enum fault pad_right(struct scalar *s, const union cell *a, union cell *out)
{
    s->is_null = cannot_pad(s, a);
    return s->is_null ? FAULT_NONE : scalar_pad_right(s, a, out);
}

static enum fault split_index(struct scalar *s, const union cell *a, union cell *out)
{
    s->is_null = a[0].text.size == 0;
    return s->is_null ? FAULT_NONE : scalar_split_index(s, a, out);
}

static enum fault split(struct scalar *s, const union cell *a, union cell *out)
{
    out->text = bytes_of_string("[]");
    return a[0].text.size == 0 ? FAULT_NONE : scalar_split(s, a, out);
}

scalar_fn *scalar_in_flink(scalar_fn *run)
{
    static scalar_fn *const pairs[][2] = {
        {scalar_substring, substring}, {scalar_left, left},
        {scalar_right, right},         {scalar_pad_left, pad_left},
        {scalar_pad_right, pad_right}, {scalar_split_index, split_index},
        {scalar_split, split}};
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        if (pairs[i][0] == run) {
            return pairs[i][1];
        }
    }
    return run;
}

/* 100.0 and 1.25E7, as Java prints them. */
static struct bytes double_text(struct arena *arena, double number)
{
    char text[CELL_TEXT_BYTES];
    if (number == 0 || (fabs(number) >= 1e-3 && fabs(number) < 1e7)) {
        int size = (int)double_print(fabs(number), text);
        return arena_format(arena, "%s%.*s%s", signbit(number) ? "-" : "", size, text,
                            number == trunc(number) ? ".0" : "");
    }
    int digits = 0;
    do {
        (void)snprintf(text, sizeof(text), "%.*E", ++digits, number);
    } while (digits < 16 && strtod(text, NULL) != number);
    int size = (int)strcspn(text, "E");
    return arena_format(arena, "%.*sE%ld", size, text,
                        strtol(text + size + (text[size] != '\0'), NULL, 10));
}

enum fault scalar_text_in_flink(struct scalar *s, const union cell *a, union cell *out)
{
    out->text = s->e->arguments[0]->type.kind == TYPE_BOOLEAN
                    ? bytes_of_string(a[0].integer ? "TRUE" : "FALSE")
                    : double_text(s->arena, a[0].number);
    return out->text.data ? FAULT_NONE : FAULT_MEMORY;
}
