#include "apps/status/group_name.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

/* The bytes of the control character at `text`, or 0. */
static size_t control_bytes(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    return at[0] < 0x20 || at[0] == 0x7f                    ? 1
           : at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0 ? 2
                                                            : 0;
}

void group_label(const char *name, char out[GROUP_LABEL_BYTES])
{
    const struct bytes whole = bytes_of_string(name);
    const bool is_cut = whole.size >= GROUP_LABEL_BYTES;
    const struct bytes shown = is_cut ? utf8_cut(whole, GROUP_LABEL_BYTES - sizeof("...")) : whole;
    (void)snprintf(out, GROUP_LABEL_BYTES, "%.*s%s", (int)shown.size, name, is_cut ? "..." : "");
    for (char *at = out; *at != '\0'; at++) {
        memset(at, '?', control_bytes(at));
    }
}

void group_operand(const char *name, char out[GROUP_OPERAND_BYTES])
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@+";
    const char *quote = name[0] != '\0' && name[strspn(name, plain)] == '\0' ? "" : "'";
    bool can_be_typed = strchr(name, '\'') == NULL;
    for (const char *at = name; *at != '\0'; at++) {
        can_be_typed &= control_bytes(at) == 0;
    }
    if (can_be_typed) {
        (void)snprintf(out, GROUP_OPERAND_BYTES, "%s%s%s%s", name[0] == '-' ? "-- " : "", quote,
                       name, quote);
    } else {
        (void)snprintf(out, GROUP_OPERAND_BYTES, "GROUP");
    }
}
