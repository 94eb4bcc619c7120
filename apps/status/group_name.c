#include "apps/status/group_name.h"

#include <stdio.h>
#include <string.h>

#include "base/printable.h"
#include "base/text.h"

void group_label(const char *name, char out[GROUP_LABEL_BYTES])
{
    const struct bytes whole = bytes_of_string(name);
    const bool is_cut = whole.size >= GROUP_LABEL_BYTES;
    const struct bytes shown = is_cut ? utf8_cut(whole, GROUP_LABEL_BYTES - sizeof("...")) : whole;
    (void)snprintf(out, GROUP_LABEL_BYTES, "%.*s%s", (int)shown.size, name, is_cut ? "..." : "");
}

void group_operand(const char *name, char out[GROUP_OPERAND_BYTES])
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@+";
    const char *quote = name[0] != '\0' && name[strspn(name, plain)] == '\0' ? "" : "'";
    char escape[PRINTABLE_ESCAPE_BYTES];
    struct bytes rest = bytes_of_string(name);
    bool is_printable =
        rest.size == 0 ||
        (printable_next(&rest, escape).data == (const uint8_t *)name && rest.size == 0);
    if (is_printable && strchr(name, '\'') == NULL) {
        (void)snprintf(out, GROUP_OPERAND_BYTES, "%s%s%s%s", name[0] == '-' ? "-- " : "", quote,
                       name, quote);
    } else {
        (void)snprintf(out, GROUP_OPERAND_BYTES, "GROUP");
    }
}
