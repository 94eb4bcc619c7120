#include "lib/record/time_format.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

bool time_format_next(struct time_format *p, struct time_token *out)
{
    for (; p->at[0] == '\'' && p->at[1] != '\''; p->at++) {
        p->is_quoted = !p->is_quoted;
    }
    *out = (struct time_token){.letter = *p->at};
    if (out->letter == '\0' || out->letter == '\n') {
        return false;
    }
    while (!p->is_quoted && isalpha((unsigned char)out->letter) != 0 &&
           p->at[out->count] == out->letter) {
        out->count++;
    }
    p->at += out->count > 0 ? out->count : out->letter == '\'' ? 2 : 1;
    return true;
}

bool time_token_is_numeric(struct time_token token)
{
    return token.count > 0 &&
           (strchr("yYdHhmsS", token.letter) != NULL || (token.letter == 'M' && token.count < 3));
}

bool time_format_is_millis(const char *format)
{
    return strcspn(format, "\n") == 6 && strncasecmp(format, "millis", 6) == 0;
}

const char *time_format_check(const char *format)
{
    struct time_format pattern = {.at = format};
    struct time_token token;
    bool has[UINT8_MAX + 1] = {false};
    if (time_format_is_millis(format)) {
        return NULL;
    }
    while (time_format_next(&pattern, &token)) {
        if (token.count == 0) {
            continue;
        }
        if (strchr("yYMdEHhamsSZz", token.letter) == NULL) {
            return "a pattern may have the letters y, Y, M, d, E, H, h, a, m, s, S, Z and z";
        }
        if (token.count == 2 && tolower(token.letter) == 'y') {
            return "a year of two digits is ambiguous";
        }
        has[(uint8_t)token.letter] = true;
    }
    return pattern.is_quoted ? "a quote is not closed"
           : !(has['y'] || has['Y']) || !has['M'] || !has['d']
               ? "it needs a year, a month and a day"
           : has['h'] && !has['a'] ? "h is ambiguous without a; the hour of the day is H"
                                   : NULL;
}
