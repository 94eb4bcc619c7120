/* UpdateExpressions. */
#include "base/cleanup.h"
#include "lib/dynamodb/lexer.h"

enum { PATHS_MAX = 1400 }; /* of an expression of 4 KiB */

struct updating {
    struct parser p;
    struct arena *arena;
    struct path **paths; /* that are changed */
    uint32_t count;
};

/* ---- values ---- */

static void read_sum(struct parser *p);

static void read_call(struct parser *p, enum program_step step)
{
    words_next(p);
    words_expect(p, "(");
    read_sum(p);
    words_expect(p, ",");
    read_sum(p);
    words_expect(p, ")");
    emit_step(p, step);
}

static void read_term(struct parser *p)
{
    if (!words_enter(p)) {
        return;
    }
    if (words_is_call(p, "if_not_exists")) {
        read_call(p, STEP_IF_NOT_EXISTS);
    } else if (words_is_call(p, "list_append")) {
        read_call(p, STEP_LIST_APPEND);
    } else if (words_take(p, "(")) {
        read_sum(p);
        words_expect(p, ")");
    } else {
        words_operand(p);
    }
    p->depth--;
}

static void read_sum(struct parser *p)
{
    read_term(p);
    if (words_take(p, "+")) {
        read_term(p);
        emit_step(p, STEP_PLUS);
    } else if (words_take(p, "-")) {
        read_term(p);
        emit_step(p, STEP_MINUS);
    }
}

/* ---- paths that are changed ---- */

/* Whether one is the other, or stands in it. */
static bool overlap(const struct path *a, const struct path *b)
{
    uint32_t count = a->count < b->count ? a->count : b->count;
    for (uint32_t i = 0; i < count; i++) {
        const struct path_element *x = &a->element[i], *y = &b->element[i];
        if ((x->name.data == NULL) != (y->name.data == NULL) || x->index != y->index ||
            (x->name.data != NULL && !bytes_equal(x->name, y->name))) {
            return false;
        }
    }
    return true;
}

static struct path *read_target(struct updating *u)
{
    struct path path;
    words_path(&u->p, &path);
    if (u->p.status != STATUS_OK) {
        return NULL;
    }
    size_t size = sizeof(path) - sizeof(path.element) + path.count * sizeof(*path.element);
    struct path *kept = u->count == PATHS_MAX ? NULL : arena_take(u->arena, size);
    if (kept == NULL) {
        words_check(&u->p, STATUS_NO_MEMORY);
        return NULL;
    }
    memcpy(kept, &path, size);
    for (uint32_t i = 0; i < u->count; i++) {
        if (overlap(u->paths[i], kept)) {
            words_refuse(&u->p,
                         "Two document paths overlap with each other; must remove or "
                         "rewrite one of these paths; path one: [%.*s], path two: [%.*s]",
                         (int)u->paths[i]->element[0].name.size,
                         (const char *)u->paths[i]->element[0].name.data,
                         (int)kept->element[0].name.size, (const char *)kept->element[0].name.data);
        }
    }
    u->paths[u->count++] = kept;
    return kept;
}

/* ---- sections ---- */

static void read_set(struct updating *u, struct buf *out)
{
    AUTO(buf_release) struct buf program = {0};
    const struct path *path = read_target(u);
    words_expect(&u->p, "=");
    u->p.out = &program;
    read_sum(&u->p);
    if (u->p.status == STATUS_OK) {
        words_check(&u->p, change_set(out, path, buf_bytes(&program)));
    }
}

static void read_by(struct updating *u, enum change_action action, struct buf *out)
{
    const struct path *path = read_target(u);
    const struct attribute *value = words_value(&u->p);
    if (u->p.status != STATUS_OK) {
        return;
    }
    if (!attribute_is_set(value->kind) && (action == CHANGE_DELETE || value->kind != ATTRIBUTE_N)) {
        words_refuse(&u->p,
                     "Incorrect operand type for operator or function; operator: %s, "
                     "operand type: %s",
                     action == CHANGE_ADD ? "ADD" : "DELETE", attribute_kind_name(value->kind));
        return;
    }
    words_check(&u->p, change_by(out, action, path, value));
}

static void read_change(struct updating *u, enum change_action action, struct buf *out)
{
    if (action == CHANGE_SET) {
        read_set(u, out);
    } else if (action == CHANGE_REMOVE) {
        const struct path *path = read_target(u);
        if (u->p.status == STATUS_OK) {
            words_check(&u->p, change_remove(out, path));
        }
    } else {
        read_by(u, action, out);
    }
}

static bool read_section(struct updating *u, bool seen[CHANGE_ACTIONS], struct buf *out)
{
    static const char *const names[] = {[CHANGE_SET] = "SET",
                                        [CHANGE_REMOVE] = "REMOVE",
                                        [CHANGE_ADD] = "ADD",
                                        [CHANGE_DELETE] = "DELETE"};
    for (enum change_action action = CHANGE_SET; action < CHANGE_ACTIONS; action++) {
        if (!words_take(&u->p, names[action])) {
            continue;
        }
        if (seen[action]) {
            words_refuse(&u->p, "The \"%s\" section can only be used once in an update expression;",
                         names[action]);
        }
        seen[action] = true;
        do {
            read_change(u, action, out);
        } while (words_take(&u->p, ","));
        return true;
    }
    return false;
}

enum status expression_changes(const struct expression *expression, struct buf *out)
{
    struct updating u = {.arena = expression->arena};
    bool seen[CHANGE_ACTIONS] = {false};
    u.paths = arena_take(u.arena, PATHS_MAX * sizeof(struct path *));
    if (u.paths == NULL) {
        return STATUS_NO_MEMORY;
    }
    words_init(&u.p, expression, NULL);
    while (u.p.status == STATUS_OK && !words_is_end(&u.p)) {
        if (!read_section(&u, seen, out)) {
            words_fail(&u.p);
        }
    }
    return u.arena->failed ? STATUS_NO_MEMORY : u.p.status;
}
