/* A JSON text as a tree. Everything borrows from the text. Pure. */
#pragma once

#include "base/arena.h"
#include "base/json_reader.h"

enum node_kind {
    NODE_OBJECT,
    NODE_LIST,
    NODE_STRING,
    NODE_OTHER /* a number, true, false, null */
};

struct node {
    enum node_kind kind;
    struct bytes name;   /* of an object's member */
    struct bytes text;   /* of a string without its escapes; of anything else as it stands */
    struct bytes source; /* as it stands, quotes and brackets included */
    const struct node *first, *next;
    uint32_t count; /* of what is in it */
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `one` is declared */
#define NODE_FOR_EACH(one, of) \
    for (const struct node *one = (of) == NULL ? NULL : (of)->first; one != NULL; one = one->next)
/* NOLINTEND(bugprone-macro-parentheses) */

enum { NODE_MEMBERS_MAX = 512 };

/* The next value of a reader, within its depth_max. Nodes are taken from `nodes`, and texts that had
 * escapes from the reader's arena. INVALID, NO_MEMORY. */
NODISCARD enum status node_read(struct json_reader *json, struct arena *nodes, struct node *out);

/* A whole document whose every member counts. INVALID with *error: no JSON, deeper than depth_max,
 * a name twice, or an object with more than NODE_MEMBERS_MAX. */
NODISCARD enum status node_parse(struct arena *arena, struct bytes text, unsigned depth_max,
                                 const struct node **out, struct error *error);

/* The member of that name; NULL: none, or `of` is NULL or no object. */
const struct node *node_get(const struct node *of, const char *name);

/* The first of a list, or what stands alone in its place; its `next` are the others. */
static inline const struct node *node_items(const struct node *of)
{
    return of != NULL && of->kind == NODE_LIST ? of->first : of;
}
