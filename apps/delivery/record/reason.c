#include "apps/delivery/record/reason.h"

#include <string.h>

void reason_hide_after(char *text, const char *words)
{
    char *at = strstr(text, words);
    at = at == NULL ? NULL : strstr(at, ": ");
    if (at != NULL) {
        at[1] = PRIVATE_MARK[0];
    }
}

size_t reason_public_size(const char *text)
{
    size_t size = strcspn(text, PRIVATE_MARK);
    return text[size] != '\0' && size > 0 && text[size - 1] == ':' ? size - 1 : size;
}

void reason_reveal(char *text)
{
    while ((text = strchr(text, PRIVATE_MARK[0])) != NULL) {
        *text = ' ';
    }
}
