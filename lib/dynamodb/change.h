/* Changes of an item as bytes: what a broker makes of an UpdateExpression or of AttributeUpdates,
 * and a controller does. All operands are taken from the item as it was. Pure. */
#pragma once

#include "lib/dynamodb/program.h"

enum change_action {
    CHANGE_SET,    /* followed by a path, and the bytes of a program that leaves the value */
    CHANGE_REMOVE, /* a path */
    CHANGE_ADD,    /* a path and an attribute: a number, or members of a set */
    CHANGE_DELETE, /* a path and an attribute: members of a set */
    CHANGE_ACTIONS,
};

/* Each appends one. NO_MEMORY. */
NODISCARD enum status change_set(struct buf *out, const struct path *path, struct bytes program);
NODISCARD enum status change_remove(struct buf *out, const struct path *path);
NODISCARD enum status change_by(struct buf *out, enum change_action action, const struct path *path,
                                const struct attribute *value);

/* Makes what becomes of `old` (an empty map: it is not there yet), which it borrows from, as from the
 * changes. VALIDATION with *why: the item's
 * values do not allow it. INVALID: these are no changes. NO_MEMORY. */
NODISCARD enum status change_apply(struct bytes changes, const struct attribute *old,
                                   struct arena *arena, struct attribute *out, struct bytes *why);

/* Whether one of the changes is of that attribute, or of something in it. */
bool change_touches(struct bytes changes, struct bytes name);

/* Of an item only the attributes in which there is something that the changes named: UPDATED_OLD and
 * UPDATED_NEW. */
void change_project(struct bytes changes, const struct attribute *item, struct arena *arena,
                    struct attribute *out);

/* ---- projections: any number of paths, one behind the other ---- */

/* Of an item only what the paths name. */
void paths_project(struct bytes paths, const struct attribute *item, struct arena *arena,
                   struct attribute *out);
