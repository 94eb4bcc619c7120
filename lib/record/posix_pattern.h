/* The syntax of a search is PCRE2's, and these forms of POSIX's and GNU's extended expressions:
 *
 *     \< \>          the start and the end of a word, or that character
 *     \` \'          the start and the end of the text, or that character
 *     [\] [\/]       a backslash in brackets stands for itself where PCRE2 has no use for it
 *     [[.-.]] [[=a=]]   a{,3}   a**   a lone )   \y and other letters without a meaning
 *
 * Pure, any thread. */
#pragma once

#include "base/arena.h"

/* The pattern for PCRE2, in the arena, where a failure shows. *out_is_posix: it has nothing that
 * regcomp() would read differently. */
struct bytes posix_pattern_translate(struct bytes pattern, struct arena *arena, bool *out_is_posix);
