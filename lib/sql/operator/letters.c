/* UPPER, LOWER and INITCAP. Beyond ASCII they go by the Unicode tables of PCRE2, which need no locale:
 * one letter becomes one letter. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/text.h"
#include "lib/sql/operator/functions.h"

enum change { UPPER, LOWER, INITCAP };

static bool is_ascii(struct bytes text)
{
    uint8_t all = 0;
    for (size_t i = 0; i < text.size; i++) {
        all |= text.data[i];
    }
    return all < 0x80;
}

/* Other bytes stay, and count as letters. */
static void change_ascii(enum change change, struct bytes text, uint8_t *out)
{
    bool begins = true;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i], small = byte | 0x20;
        bool is_letter = small >= 'a' && small <= 'z';
        bool is_capital = change == UPPER || (change == INITCAP && begins);
        out[i] = !is_letter ? byte : is_capital ? small ^ 0x20 : small;
        begins = !is_letter && (byte < '0' || byte > '9') && byte < 0x80;
    }
}

static pcre2_code *word; /* its first character, and the others; for the life of the process */

static void compile_word(void)
{
    static const uint8_t text[] = "([\\p{L}\\p{N}])([\\p{L}\\p{N}\\p{M}]*+)";
    int error;
    size_t where;
    word = pcre2_compile(text, sizeof(text) - 1, PCRE2_UTF | PCRE2_UCP, &error, &where, NULL);
}

/* *size is the room at `to`, and then the result's. False: out of memory. */
static bool substitute(enum change change, struct bytes text, uint8_t *to, size_t *size)
{
    static const char *const replacements[] = {
        [UPPER] = "\\U$0", [LOWER] = "\\L$0", [INITCAP] = "\\U$1\\L$2"};
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, compile_word);
    return word && pcre2_substitute(word, text.data, text.size, 0,
                                    PCRE2_SUBSTITUTE_GLOBAL | PCRE2_SUBSTITUTE_EXTENDED |
                                        PCRE2_NO_UTF_CHECK,
                                    NULL, NULL, (const uint8_t *)replacements[change],
                                    PCRE2_ZERO_TERMINATED, to, size) >= 0;
}

/* PCRE2 is slow for each word, so its answer for each character is kept: the bytes of the changed
 * character, filled with zeros. */
enum { KNOWN_CHARACTERS = 0x20000, CHARACTER_BYTES = 4 };
static _Atomic uint32_t known[INITCAP][KNOWN_CHARACTERS];

/* 0: out of memory, or it depends on the neighbours, as for a mark that has a case. */
static uint32_t learn(enum change change, struct bytes character)
{
    uint8_t in_word[1 + CHARACTER_BYTES] = {'0'};
    uint8_t alone[2 * CHARACTER_BYTES] = {0}, behind[2 * CHARACTER_BYTES] = {0};
    size_t alone_size = sizeof(alone), behind_size = sizeof(behind);
    memcpy(in_word + 1, character.data, character.size);
    uint32_t changed = 0;
    if (substitute(change, character, alone, &alone_size) &&
        substitute(change, bytes_of(in_word, 1 + character.size), behind, &behind_size) &&
        memcmp(alone, behind + 1, CHARACTER_BYTES) == 0) {
        memcpy(&changed, alone, sizeof(changed));
    }
    return changed;
}

static size_t character_size(uint8_t first)
{
    return first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

/* Of valid UTF-8, into twice its size. False: it needs substitute(). */
static bool change_each(enum change change, struct bytes text, uint8_t *to, size_t *out_size)
{
    uint8_t first_changed = change == UPPER ? 'a' : 'A', *end = to;
    for (const uint8_t *at = text.data; at < text.data + text.size;) {
        if (*at < 0x80) {
            *end++ = (uint8_t)(*at - first_changed) < 26 ? *at ^ 0x20 : *at;
            at++;
            continue;
        }
        size_t size = character_size(*at);
        uint32_t code = *at & 0x7fU >> size;
        for (size_t i = 1; i < size; i++) {
            code = code << 6 | (at[i] & 0x3fU);
        }
        if (code >= KNOWN_CHARACTERS) {
            return false;
        }
        uint32_t changed = atomic_load_explicit(&known[change][code], memory_order_relaxed);
        if (changed == 0) {
            if ((changed = learn(change, bytes_of(at, size))) == 0) {
                return false;
            }
            atomic_store_explicit(&known[change][code], changed, memory_order_relaxed);
        }
        memcpy(end, &changed, sizeof(changed));
        end += character_size(*end);
        at += size;
    }
    *out_size = (size_t)(end - to);
    return true;
}

static enum fault change_letters(struct scalar *s, enum change change, struct bytes text,
                                 union cell *out)
{
    bool is_plain = is_ascii(text) || !utf8_is_valid(text);
    size_t size = is_plain ? text.size : 2 * text.size + 1; /* two bytes may become three */
    uint8_t *to;
    if (scalar_text(s, size, &to, out) != FAULT_NONE) {
        return FAULT_MEMORY;
    }
    if (is_plain) {
        change_ascii(change, text, to);
        return FAULT_NONE;
    }
    if ((change == INITCAP || !change_each(change, text, to, &size)) &&
        !substitute(change, text, to, &size)) {
        return FAULT_MEMORY;
    }
    out->text.size = size;
    return FAULT_NONE;
}

enum fault scalar_upper(struct scalar *s, const union cell *a, union cell *out)
{
    return change_letters(s, UPPER, a[0].text, out);
}

enum fault scalar_lower(struct scalar *s, const union cell *a, union cell *out)
{
    return change_letters(s, LOWER, a[0].text, out);
}

/* Letters behind anything that is neither letter nor digit become capitals. */
enum fault scalar_initcap(struct scalar *s, const union cell *a, union cell *out)
{
    return change_letters(s, INITCAP, a[0].text, out);
}
