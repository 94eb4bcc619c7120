/* What finishing an upgrade will change for the resources of this cluster. `weirctl upgrade check`
 * prints the list, and an upgrade finishes by itself only if it is empty.
 *
 * Thread: the loop's, while the controller is active and the upgrade is not finished. */
#pragma once

#include "base/arena.h"
#include "controller/context/context.h"
#include "proto/schema/upgrade.pb-c.h"

enum { BREAKS_LISTED_MAX = 1000 }; /* further ones are only counted */

struct breaks {
    struct arena *arena; /* owns the list. If it has failed, the list is incomplete */
    const char *code;    /* of the break that is being searched for */
    Weir__UpgradeBreak **list;
    uint32_t listed, count;
};

struct breaks breaks_find(struct controller *c, struct arena *arena);

/* Notes that the resource `name` of this `kind` ("stream", "user") is affected. The text says what
 * will change and what to do, in about 400 bytes. Everything is copied. */
void breaks_add(struct breaks *found, const char *kind, const char *name, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#define BREAK(name) void name##_breaks(struct controller *c, struct breaks *found);
#include "controller/active/upgrade/breaks.def"
#undef BREAK
