/* The name of a site, which is also that of its report in the store. Pure. */
#pragma once

#include <stdbool.h>
#include <string.h>

enum { SITE_NAME_BYTES = 33 };

#define SITE_REPORT_PREFIX "sites/"
#define SITE_NAME_RULE     "a site's name has 1 to 32 of a-z, 0-9 and -"

static inline bool site_name_is_good(const char *name)
{
    size_t length = strlen(name);
    return length > 0 && length < SITE_NAME_BYTES &&
           strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-") == length;
}
