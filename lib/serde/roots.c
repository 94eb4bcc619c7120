/* What a history says of a topic with several types of records, such as `Placed` and `Shipped`. */
#include "lib/record/names.h"
#include "lib/serde/known.h"

static bool are_roots_of_one_topic(const struct known_version *version,
                                   const struct known_type *own, const struct known_type *other)
{
    const size_t from = version->scope.size + (version->scope.size > 0);
    if (own == NULL || own == other || !own->is_root || !other->is_root ||
        other->name.size <= from || memcmp(other->name.data, own->name.data, from) != 0) {
        return false;
    }
    /* A slash belongs to another scope, and JSON Schema's root has no name to tell its types by. */
    const struct bytes name = bytes_of(other->name.data + from, other->name.size - from);
    return version->format != SERDE_JSON && !serde_is(name, "$") &&
           memchr(name.data, '/', name.size) == NULL;
}

static const struct known_field *known_with_tag(const struct known_type *type, uint32_t tag)
{
    const struct known_field *field = type->fields;
    while (field != NULL && field->tag != tag) {
        field = field->next;
    }
    return field;
}

/* Protobuf has no aliases. But a message may be the renamed `other` if it has most of its fields, and has the
 * number of `missing` under a name that no column takes. */
static bool may_be_renamed(const struct known_type *own, const struct known_type *other,
                           const struct known_field *missing, const struct serde_column *row)
{
    int balance = 0;
    for (const struct known_field *f = other->fields; f != NULL; f = f->next) {
        const struct known_field *alike = known_with_tag(own, f->tag);
        balance += alike != NULL && bytes_equal(alike->name, f->name) ? 1 : -1;
    }
    const struct known_field *heir = known_with_tag(own, missing->tag);
    for (size_t i = 0; heir != NULL && i < row->count; i++) {
        heir = names_match(row->children[i].name, heir->name) ? NULL : heir;
    }
    return balance > 0 && heir != NULL;
}

bool known_in_other_root(const struct known_version *version, const struct known_type *type,
                         const struct serde_column *row, const struct serde_column *column)
{
    const bool is_protobuf = version->format == SERDE_PROTOBUF;
    for (const struct known_type *other = version->history->types; other; other = other->next) {
        const struct known_field *field =
            are_roots_of_one_topic(version, type, other)
                ? known_of_column(version, other, column->name, column->is_exact)
                : NULL;
        if (field != NULL && (field->tag != 0) == is_protobuf &&
            !(is_protobuf && may_be_renamed(type, other, field, row))) {
            return true;
        }
    }
    return false;
}

bool known_is_new_root(const struct known_version *version, const struct known_type *type)
{
    const struct known_type *other = version->history->types;
    while (other != NULL && !are_roots_of_one_topic(version, type, other)) {
        other = other->next;
    }
    const struct known_field *older = other != NULL ? type->fields : NULL;
    while (older != NULL && older->since >= version->rank) {
        older = older->next;
    }
    return other != NULL && older == NULL;
}
