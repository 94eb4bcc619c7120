#include "lib/dynamodb/change.h"

#define BAD_PATH "The document path provided in the update expression is invalid for update"
#define BAD_KIND "An operand in the update expression has an incorrect data type"

/* ---- writing them ---- */

static enum status begin(struct buf *out, enum change_action action, const struct path *path)
{
    uint8_t byte = (uint8_t)action;
    enum status status = buf_append(out, &byte, 1);
    return status == STATUS_OK ? item_path_encode(out, path) : status;
}

enum status change_set(struct buf *out, const struct path *path, struct bytes program)
{
    enum status status = begin(out, CHANGE_SET, path);
    return status == STATUS_OK ? bytes_encode(out, program) : status;
}

enum status change_remove(struct buf *out, const struct path *path)
{
    return begin(out, CHANGE_REMOVE, path);
}

enum status change_by(struct buf *out, enum change_action action, const struct path *path,
                      const struct attribute *value)
{
    enum status status = begin(out, action, path);
    return status == STATUS_OK ? attribute_encode(value, out) : status;
}

/* ---- reading them ---- */

struct change {
    enum change_action action;
    struct path path;
    struct bytes program;   /* of SET */
    struct attribute value; /* of ADD and DELETE */
};

static enum status decode(struct bytes *in, struct arena *arena, struct change *out)
{
    if (in->size == 0 || in->data[0] >= CHANGE_ACTIONS) {
        return STATUS_INVALID;
    }
    out->action = (enum change_action)in->data[0];
    *in = bytes_of(in->data + 1, in->size - 1);
    if (!item_path_decode(in, &out->path)) {
        return STATUS_INVALID;
    }
    if (out->action == CHANGE_SET) {
        return bytes_decode(in, &out->program) ? STATUS_OK : STATUS_INVALID;
    }
    return out->action == CHANGE_REMOVE ? STATUS_OK : attribute_decode(in, arena, &out->value);
}

/* ---- doing them ---- */

struct update {
    const struct attribute *old;
    struct attribute *item;
    struct arena *arena;
    struct bytes *why;
    bool has_gaps; /* elements of lists were removed, and still stand there */
};

/* What is no kind: an element of a list that was removed. The others keep their places until all
 * changes are done. */
enum { REMOVED = ATTRIBUTE_KINDS };

static enum status refuse(struct update *u, const char *why)
{
    *u->why = bytes_of_string(why);
    return STATUS_VALIDATION;
}

/* The container of what the path names; NULL: it is not there, or none. */
static struct attribute *parent_of(const struct update *u, const struct path *path)
{
    struct path parent = {.count = path->count - 1};
    if (parent.count == 0) {
        return u->item;
    }
    memcpy(parent.element, path->element, parent.count * sizeof(*path->element));
    struct attribute *found = item_path_find(&parent, u->item);
    bool by_name = path->element[path->count - 1].name.data != NULL;
    return found != NULL && found->kind == (by_name ? ATTRIBUTE_M : ATTRIBUTE_L) ? found : NULL;
}

static enum status store(struct update *u, const struct path *path, const struct attribute *value)
{
    struct attribute *parent = parent_of(u, path);
    const struct path_element *last = &path->element[path->count - 1];
    if (parent == NULL) {
        return refuse(u, BAD_PATH);
    }
    if (last->name.data != NULL) {
        attribute_put(u->arena, parent, last->name, value);
    } else if (last->index < parent->count) {
        parent->items[last->index] = *value;
        parent->items[last->index].name = (struct bytes){0};
    } else {
        attribute_append(u->arena, parent, value);
    }
    return u->arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static enum status remove_at(struct update *u, const struct path *path)
{
    struct attribute *parent = parent_of(u, path);
    const struct path_element *last = &path->element[path->count - 1];
    if (parent == NULL) {
        return refuse(u, BAD_PATH);
    }
    if (last->name.data != NULL) {
        attribute_remove(parent, last->name);
    } else if (last->index < parent->count) {
        parent->items[last->index] = (struct attribute){.kind = (enum attribute_kind)REMOVED};
        u->has_gaps = true;
    }
    return STATUS_OK;
}

static enum status add_number(struct update *u, const struct change *change,
                              const struct attribute *now)
{
    struct number a, b, sum;
    char text[NUMBER_TEXT_MAX];
    if (now->kind != ATTRIBUTE_N || number_parse(now->bytes, &a) != NULL ||
        number_parse(change->value.bytes, &b) != NULL) {
        return refuse(u, BAD_KIND);
    }
    const char *why = number_add(&a, &b, &sum);
    if (why != NULL) {
        return refuse(u, why);
    }
    struct attribute value = {.kind = ATTRIBUTE_N};
    value.bytes = arena_copy(u->arena, bytes_of(text, number_text(&sum, text)));
    return store(u, &change->path, &value);
}

static enum status add(struct update *u, const struct change *change)
{
    const struct attribute *now = item_path_find(&change->path, u->old);
    const struct attribute *by = &change->value;
    struct attribute united;
    if (by->kind != ATTRIBUTE_N && !attribute_is_set(by->kind)) {
        return refuse(u, BAD_KIND);
    }
    if (now == NULL) {
        return store(u, &change->path, by);
    }
    if (by->kind == ATTRIBUTE_N) {
        return add_number(u, change, now);
    }
    if (now->kind != by->kind) {
        return refuse(u, BAD_KIND);
    }
    attribute_unite(u->arena, now, by, &united);
    return store(u, &change->path, &united);
}

static enum status delete_members(struct update *u, const struct change *change)
{
    const struct attribute *now = item_path_find(&change->path, u->old);
    struct attribute left;
    if (!attribute_is_set(change->value.kind) || (now != NULL && now->kind != change->value.kind)) {
        return refuse(u, BAD_KIND);
    }
    if (now == NULL) {
        return STATUS_OK;
    }
    attribute_subtract(u->arena, now, &change->value, &left);
    return left.count == 0 && !u->arena->failed ? remove_at(u, &change->path)
                                                : store(u, &change->path, &left);
}

static enum status set(struct update *u, const struct change *change)
{
    struct attribute value;
    enum status status = program_value(change->program, u->old, u->arena, &value, u->why);
    return status == STATUS_OK ? store(u, &change->path, &value) : status;
}

static enum status apply(struct update *u, const struct change *change)
{
    switch (change->action) {
    case CHANGE_SET:
        return set(u, change);
    case CHANGE_REMOVE:
        return remove_at(u, &change->path);
    case CHANGE_ADD:
        return add(u, change);
    case CHANGE_DELETE:
        return delete_members(u, change);
    case CHANGE_ACTIONS:
        break;
    }
    return STATUS_INVALID;
}

static void close_gaps(struct attribute *a)
{
    if (a->kind != ATTRIBUTE_L && a->kind != ATTRIBUTE_M) {
        return;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->items[i].kind != (enum attribute_kind)REMOVED) {
            a->items[count] = a->items[i];
            close_gaps(&a->items[count++]);
        }
    }
    a->count = count;
}

enum status change_apply(struct bytes changes, const struct attribute *old, struct arena *arena,
                         struct attribute *out, struct bytes *why)
{
    struct update u = {.old = old, .item = out, .arena = arena, .why = why};
    struct change change;
    enum status status = STATUS_OK;
    attribute_copy(arena, old, out);
    while (changes.size > 0 && status == STATUS_OK) {
        status = decode(&changes, arena, &change);
        status = status == STATUS_OK ? apply(&u, &change) : status;
    }
    if (u.has_gaps) {
        close_gaps(out);
    }
    return arena->failed ? STATUS_NO_MEMORY : status;
}

/* ---- what they name ---- */

bool change_touches(struct bytes changes, struct bytes name)
{
    struct arena arena = {0};
    struct change change;
    bool touches = false;
    while (changes.size > 0 && !touches && decode(&changes, &arena, &change) == STATUS_OK) {
        touches = bytes_equal(change.path.element[0].name, name);
    }
    arena_release(&arena);
    return touches;
}

/* Puts what the path names into *out, in as much of its surroundings as it takes. A list has only
 * the elements that were asked for. */
static void project(const struct path *path, const struct attribute *item, struct arena *arena,
                    struct attribute *out)
{
    const struct attribute *found = item_path_find(path, item);
    struct attribute *to = out;
    for (uint32_t i = 0; found != NULL && to != NULL && i < path->count; i++) {
        const struct path_element *e = &path->element[i];
        struct path here = *path;
        here.count = i + 1;
        const struct attribute *source = item_path_find(&here, item);
        struct attribute piece =
            i + 1 == path->count ? *source : (struct attribute){.kind = source->kind};
        struct attribute *there = e->name.data == NULL ? NULL : attribute_get(to, e->name);
        if (there == NULL && e->name.data != NULL) {
            attribute_put(arena, to, e->name, &piece);
            there = attribute_get(to, e->name);
        } else if (there == NULL) {
            attribute_append(arena, to, &piece);
            there = arena->failed ? NULL : &to->items[to->count - 1];
        }
        to = there;
    }
}

void change_project(struct bytes changes, const struct attribute *item, struct arena *arena,
                    struct attribute *out)
{
    struct change change;
    *out = (struct attribute){.kind = ATTRIBUTE_M};
    while (changes.size > 0 && decode(&changes, arena, &change) == STATUS_OK) {
        if (item_path_find(&change.path, item) != NULL) {
            change.path.count = 1; /* the whole attribute is told, whatever changed in it */
            project(&change.path, item, arena, out);
        }
    }
}

void paths_project(struct bytes paths, const struct attribute *item, struct arena *arena,
                   struct attribute *out)
{
    struct path path;
    *out = (struct attribute){.kind = ATTRIBUTE_M};
    while (paths.size > 0 && item_path_decode(&paths, &path)) {
        project(&path, item, arena, out);
    }
}
