#include "lib/record/posix_pattern.h"

#include <ctype.h>

enum { GROWTH_MAX = 8 }; /* bytes that are written for one that is read */

struct translation {
    const char *at, *end; /* a zero follows the end */
    char *to;
    char *atom;    /* where the last thing that can be repeated begins */
    char **groups; /* where those begin that are open */
    size_t depth;
    bool is_repeated, is_posix;
};

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static void copy(struct translation *t, size_t size)
{
    for (; size > 0 && t->at < t->end; size--) {
        *t->to++ = *t->at++;
    }
}

static void replace(struct translation *t, size_t size, const char *by)
{
    t->at += size;
    t->to = stpcpy(t->to, by);
}

static void copy_through(struct translation *t, const char *last)
{
    const char *found = strstr(t->at, last);
    copy(t, found == NULL ? SIZE_MAX : (size_t)(found - t->at) + strlen(last));
}

static void take_escape(struct translation *t)
{
    char c = t->at[1];
    if (is_one_of(c, "<>`'")) {
        replace(t, 2,
                c == '<'   ? "(?:<|\\b(?=\\w))"
                : c == '>' ? "(?:>|\\b(?<=\\w))"
                : c == '`' ? "(?:`|\\A)"
                           : "(?:'|\\z)");
    } else if (is_one_of(c, "ijlmquyFIJLMOTUY")) {
        t->at++;
    } else {
        t->is_posix &= isalnum((unsigned char)c) == 0 || is_one_of(c, "bBsSwW123456789");
        if (c == 'Q' || (is_one_of(c, "gopxP") && t->at[2] == '{')) {
            copy_through(t, c == 'Q' ? "\\E" : "}");
        } else {
            copy(t, 2);
        }
    }
}

/* Of a backslash within brackets. In [\] and [\]x[0-9] no other ] could close them. */
static bool escapes(const char *backslash)
{
    const char *at = backslash + 2;
    if (backslash[1] != ']') {
        return isalnum((unsigned char)backslash[1]) != 0 || is_one_of(backslash[1], "\\-^[");
    }
    while (*at != '\0' && *at != ']' && (*at != '[' || is_one_of(at[1], ":]"))) {
        at += *at == '\\' && at[1] != '\0' ? 2 : 1;
    }
    return *at == ']';
}

static void take_brackets(struct translation *t)
{
    copy(t, t->at[1] == '^' ? 2 : 1);
    copy(t, *t->at == ']');
    while (t->at < t->end && *t->at != ']') {
        const char *at = t->at;
        if (*at == '[' && is_one_of(at[1], ".=") && at[2] != '\0' && at[3] == at[1] &&
            at[4] == ']') {
            const char escaped[] = {'\\', at[2], '\0'};
            replace(t, 5, escaped + (isalnum((unsigned char)at[2]) != 0));
        } else if (*at == '[' && at[1] == ':' && strstr(at, ":]") != NULL) {
            copy_through(t, ":]");
        } else if (*at != '\\') {
            copy(t, 1);
        } else if (escapes(at)) {
            t->is_posix &= at[1] == '\\';
            copy(t, 2);
        } else {
            replace(t, 1, "\\\\");
        }
    }
    copy(t, 1);
}

/* 0: there is none. */
static size_t quantifier_size(const char *at)
{
    if (*at != '{') {
        return is_one_of(*at, "*+?");
    }
    size_t inner = strspn(at + 1, "0123456789,");
    return inner > 0 && at[inner + 1] == '}' ? inner + 2 : 0;
}

static void take_quantifier(struct translation *t, size_t size)
{
    if (t->is_repeated && is_one_of(*t->at, "?+")) { /* lazy or possessive */
        t->is_posix &= *t->at == '?' && t->at[-1] == '*';
    } else if (t->is_repeated) {
        memmove(t->atom + 3, t->atom, (size_t)(t->to - t->atom));
        memcpy(t->atom, (const char[]){'(', '?', ':'}, 3);
        t->to = stpcpy(t->to + 3, ")");
    }
    if (size > 1 && t->at[1] == ',') {
        replace(t, 1, "{0");
        size--;
    }
    copy(t, size);
}

static void take_atom(struct translation *t)
{
    t->atom = t->to;
    if (*t->at == '\\') {
        take_escape(t);
    } else if (*t->at == '[') {
        take_brackets(t);
    } else if (*t->at == '(') {
        t->groups[t->depth++] = t->to;
        t->is_posix &= !is_one_of(t->at[1], "?*");
        copy(t, is_one_of(t->at[1], "?*") ? 2 : 1);
    } else if (*t->at == ')' && t->depth == 0) {
        replace(t, 1, "\\)");
    } else {
        t->atom = *t->at == ')' ? t->groups[--t->depth] : t->atom;
        do {
            copy(t, 1);
        } while ((*t->at & 0xc0) == 0x80);
    }
}

struct bytes posix_pattern_translate(struct bytes pattern, struct arena *arena, bool *out_is_posix)
{
    const char *from = (const char *)arena_copy(arena, pattern).data;
    char *text = arena_take(arena, GROWTH_MAX * pattern.size + 1);
    char **groups = arena_take(arena, (pattern.size + 1) * sizeof(*groups));
    if (from == NULL || text == NULL || groups == NULL) {
        return bytes_of(NULL, 0);
    }
    struct translation t = {.at = from,
                            .end = from + pattern.size,
                            .to = text,
                            .atom = text,
                            .groups = groups,
                            .is_posix = true};
    while (t.at < t.end) {
        size_t size = quantifier_size(t.at);
        if (size > 0) {
            take_quantifier(&t, size);
        } else {
            take_atom(&t);
        }
        t.is_repeated = size > 0;
    }
    *out_is_posix = t.is_posix;
    return bytes_of(text, (size_t)(t.to - text));
}
