/* The columns that take the values which another one cannot. They are found by their names, so a table's
 * schema says all that a writer needs to know. */
#include <stdio.h>

#include "lib/record/columns.h"

/* In the order in which a value tries them. */
static const struct {
    enum column_type type;
    const char *suffix;
} sibling_kinds[] = {{COLUMN_DECIMAL, "__decimal"},
                     {COLUMN_DOUBLE, "__double"},
                     {COLUMN_TIMESTAMP, "__timestamp"},
                     {COLUMN_STRING, "__string"}};
enum { SIBLING_KINDS = sizeof(sibling_kinds) / sizeof(sibling_kinds[0]) };

const char *column_sibling_suffix(enum column_type type)
{
    for (size_t i = 0; i < SIBLING_KINDS; i++) {
        if (sibling_kinds[i].type == type) {
            return sibling_kinds[i].suffix;
        }
    }
    return NULL;
}

static void link_field(const struct column *parent, struct column *field)
{
    struct column *last = field;
    for (size_t i = 0; i < SIBLING_KINDS; i++) {
        char name[2 * COLUMN_NAME_BYTES];
        (void)snprintf(name, sizeof(name), "%s%s", field->name, sibling_kinds[i].suffix);
        const struct column *found = column_find(parent, bytes_of_string(name));
        if (found != NULL && found->type == sibling_kinds[i].type) {
            last->wider = found;
            last = &parent->children[found - parent->children];
        }
    }
}

void columns_link_siblings(struct columns *columns)
{
    for (size_t i = 0; i < columns->total; i++) {
        const struct column *parent = columns->all[i];
        for (size_t k = 0; parent->type == COLUMN_STRUCT && k < parent->child_count; k++) {
            link_field(parent, &parent->children[k]);
        }
    }
}
