/* The text of an error may end with words of another program, which can quote a record:
 *
 *     https://shop.example returned 400: no such account: DE0212...
 *
 * The space after the colon is then PRIVATE_MARK. Those who may read the source get the whole text, with a
 * kept record or an error object. Health, reports and logs get only what is before the colon. Nothing ends
 * the private part, so neither a value nor a text that is cut can expose it. Pure. */
#pragma once

#include <stddef.h>

#define PRIVATE_MARK "\x1f"
#define PRIVATELY    ":" PRIVATE_MARK /* in a format, in the place of ": " */

#define RESPONSE_WORDS " returned " /* of exchange_refused(), before the status and the body */

/* Makes private what follows the first ": " at or after `words`. Without them, nothing changes. */
void reason_hide_after(char *text, const char *words);
/* The bytes at its start that anybody may see. */
size_t reason_public_size(const char *text);
/* Turns its marks into spaces. */
void reason_reveal(char *text);
