#include "lib/dynamodb/program.h"

#include <stdio.h>

#include "base/text.h"

#define WRONG_KIND "An operand in the update expression has an incorrect data type"
#define NOT_THERE  "The provided expression refers to an attribute that does not exist in the item"

/* ---- paths ---- */

enum status item_path_encode(struct buf *out, const struct path *path)
{
    enum status status = count_encode(out, path->count);
    for (uint32_t i = 0; i < path->count && status == STATUS_OK; i++) {
        const struct path_element *e = &path->element[i];
        /* An index, or the length of a name, and which of the two it is. */
        uint64_t head = e->name.data == NULL ? (uint64_t)e->index * 2 + 1 : e->name.size * 2;
        status = count_encode(out, head);
        if (status == STATUS_OK && e->name.size > 0) {
            status = buf_append(out, e->name.data, e->name.size);
        }
    }
    return status;
}

bool item_path_decode(struct bytes *in, struct path *out)
{
    uint64_t count, head;
    if (!count_decode(in, &count) || count == 0 || count > PATH_ELEMENTS_MAX) {
        return false;
    }
    out->count = (uint32_t)count;
    for (uint32_t i = 0; i < count; i++) {
        struct path_element *e = &out->element[i];
        *e = (struct path_element){0};
        if (!count_decode(in, &head) || (head % 2 == 0 && head / 2 > in->size) ||
            (head % 2 == 1 && (i == 0 || head / 2 > UINT32_MAX))) {
            return false;
        }
        if (head % 2 == 1) {
            e->index = (uint32_t)(head / 2);
        } else {
            e->name = bytes_of(in->data, head / 2);
            *in = bytes_of(in->data + head / 2, in->size - head / 2);
        }
    }
    return true;
}

struct attribute *item_path_find(const struct path *path, const struct attribute *item)
{
    struct attribute *found = (struct attribute *)(uintptr_t)item;
    for (uint32_t i = 0; i < path->count && found != NULL; i++) {
        const struct path_element *e = &path->element[i];
        if (e->name.data != NULL) {
            found = found->kind == ATTRIBUTE_M ? attribute_get(found, e->name) : NULL;
        } else {
            bool there = found->kind == ATTRIBUTE_L && e->index < found->count;
            found = there ? &found->items[e->index] : NULL;
        }
    }
    return found;
}

/* ---- the stack ---- */

struct operand {
    bool is_truth, truth;
    const struct attribute *value; /* NULL: absent */
};

struct run {
    struct bytes rest;
    const struct attribute *item;
    struct arena *arena;
    struct bytes why;
    uint32_t count;
    struct operand stack[PROGRAM_STACK_MAX];
};

static bool push(struct run *run, struct operand operand)
{
    if (run->count == PROGRAM_STACK_MAX) {
        return false;
    }
    run->stack[run->count++] = operand;
    return true;
}

/* The topmost `count`, taken off; NULL: so many are not there, or not of this sort. */
static const struct operand *take(struct run *run, uint32_t count, bool truths)
{
    if (run->count < count) {
        return NULL;
    }
    run->count -= count;
    for (uint32_t i = 0; i < count; i++) {
        if (run->stack[run->count + i].is_truth != truths) {
            return NULL;
        }
    }
    return &run->stack[run->count];
}

/* ---- comparing ---- */

static bool is_equal(const struct attribute *a, const struct attribute *b)
{
    return a != NULL && b != NULL && attribute_equal(a, b);
}

static bool compares(enum program_step step, const struct attribute *a, const struct attribute *b)
{
    int order;
    if (step == STEP_EQUAL || step == STEP_DIFFERENT) {
        return is_equal(a, b) == (step == STEP_EQUAL);
    }
    if (a == NULL || b == NULL || !attribute_compare(a, b, &order)) {
        return false;
    }
    return step == STEP_LESS      ? order < 0
           : step == STEP_AT_MOST ? order <= 0
           : step == STEP_GREATER ? order > 0
                                  : order >= 0;
}

static bool begins_with(const struct attribute *a, const struct attribute *b)
{
    return a != NULL && b != NULL && a->kind == b->kind &&
           (a->kind == ATTRIBUTE_S || a->kind == ATTRIBUTE_B) && a->bytes.size >= b->bytes.size &&
           (b->bytes.size == 0 || memcmp(a->bytes.data, b->bytes.data, b->bytes.size) == 0);
}

static bool contains(const struct attribute *a, const struct attribute *b)
{
    if (a == NULL || b == NULL) {
        return false;
    }
    if (a->kind == ATTRIBUTE_S || a->kind == ATTRIBUTE_B) {
        return a->kind == b->kind &&
               (b->bytes.size == 0 ||
                memmem(a->bytes.data, a->bytes.size, b->bytes.data, b->bytes.size) != NULL);
    }
    bool found = false;
    bool has_members = a->kind == ATTRIBUTE_L || attribute_is_set(a->kind);
    for (uint32_t i = 0; has_members && i < a->count && !found; i++) {
        found = attribute_equal(&a->items[i], b);
    }
    return found;
}

static bool is_kind(const struct attribute *a, const struct attribute *b)
{
    return a != NULL && b != NULL && b->kind == ATTRIBUTE_S &&
           bytes_equal(b->bytes, bytes_of_string(attribute_kind_name(a->kind)));
}

static bool judge_two(enum program_step step, const struct operand *o)
{
    return step == STEP_BEGINS_WITH ? begins_with(o[0].value, o[1].value)
           : step == STEP_CONTAINS  ? contains(o[0].value, o[1].value)
           : step == STEP_IS_KIND   ? is_kind(o[0].value, o[1].value)
                                    : compares(step, o[0].value, o[1].value);
}

/* ---- operands ---- */

static struct attribute *number_of(struct arena *arena, const struct number *number)
{
    char text[NUMBER_TEXT_MAX];
    struct attribute *made = arena_take(arena, sizeof(*made));
    if (made != NULL) {
        made->kind = ATTRIBUTE_N;
        made->bytes = arena_copy(arena, bytes_of(text, number_text(number, text)));
    }
    return made;
}

/* What size() counts: characters, bytes, or members. NULL: the operand has no size. */
static struct attribute *size_of(struct arena *arena, const struct attribute *of)
{
    char text[24];
    struct number number;
    if (of == NULL || of->kind == ATTRIBUTE_N || of->kind == ATTRIBUTE_BOOL ||
        of->kind == ATTRIBUTE_NULL) {
        return NULL;
    }
    uint64_t size = of->kind == ATTRIBUTE_S   ? (uint64_t)utf8_length(of->bytes)
                    : of->kind == ATTRIBUTE_B ? of->bytes.size
                                              : of->count;
    int length = snprintf(text, sizeof(text), "%llu", (unsigned long long)size);
    return number_parse(bytes_of(text, (size_t)length), &number) == NULL ? number_of(arena, &number)
                                                                         : NULL;
}

static enum status refuse(struct run *run, const char *why)
{
    run->why = bytes_of_string(why);
    return STATUS_VALIDATION;
}

static enum status calculate(struct run *run, bool minus, const struct operand *o)
{
    struct number a, b, sum;
    struct attribute *made;
    if (o[0].value == NULL || o[1].value == NULL) {
        return refuse(run, NOT_THERE);
    }
    if (o[0].value->kind != ATTRIBUTE_N || o[1].value->kind != ATTRIBUTE_N ||
        number_parse(o[0].value->bytes, &a) != NULL ||
        number_parse(o[1].value->bytes, &b) != NULL) {
        return refuse(run, WRONG_KIND);
    }
    b.negative = b.count > 0 && b.negative != minus;
    const char *why = number_add(&a, &b, &sum);
    if (why != NULL) {
        return refuse(run, why);
    }
    made = number_of(run->arena, &sum);
    return made != NULL && push(run, (struct operand){.value = made}) ? STATUS_OK
                                                                      : STATUS_NO_MEMORY;
}

static enum status append_lists(struct run *run, const struct operand *o)
{
    const struct attribute *a = o[0].value, *b = o[1].value;
    if (a == NULL || b == NULL) {
        return refuse(run, NOT_THERE);
    }
    if (a->kind != ATTRIBUTE_L || b->kind != ATTRIBUTE_L) {
        return refuse(run, WRONG_KIND);
    }
    struct attribute *list = arena_take(run->arena, sizeof(*list));
    struct attribute *items = arena_take(run->arena, (a->count + b->count + 1) * sizeof(*items));
    if (list == NULL || items == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (a->count > 0) {
        memcpy(items, a->items, a->count * sizeof(*items));
    }
    if (b->count > 0) {
        memcpy(items + a->count, b->items, b->count * sizeof(*items));
    }
    *list = (struct attribute){.kind = ATTRIBUTE_L, .count = a->count + b->count, .items = items};
    return push(run, (struct operand){.value = list}) ? STATUS_OK : STATUS_INVALID;
}

static enum status push_value(struct run *run)
{
    struct attribute *value = arena_take(run->arena, sizeof(*value));
    enum status status =
        value == NULL ? STATUS_NO_MEMORY : attribute_decode(&run->rest, run->arena, value);
    return status != STATUS_OK                           ? status
           : push(run, (struct operand){.value = value}) ? STATUS_OK
                                                         : STATUS_INVALID;
}

/* ---- steps ---- */

static enum status leave(struct run *run, bool truth)
{
    return push(run, (struct operand){.is_truth = true, .truth = truth}) ? STATUS_OK
                                                                         : STATUS_INVALID;
}

static enum status judge_in(struct run *run)
{
    uint64_t count;
    if (!count_decode(&run->rest, &count) || count >= PROGRAM_STACK_MAX) {
        return STATUS_INVALID;
    }
    const struct operand *o = take(run, (uint32_t)count + 1, false);
    bool found = false;
    for (uint32_t i = 1; o != NULL && i <= count && !found; i++) {
        found = is_equal(o[0].value, o[i].value);
    }
    return o == NULL ? STATUS_INVALID : leave(run, found);
}

static enum status judge(struct run *run, enum program_step step)
{
    if (step == STEP_IN) {
        return judge_in(run);
    }
    bool is_single = step == STEP_EXISTS || step == STEP_IS_ABSENT;
    const struct operand *o = take(run, is_single ? 1 : step == STEP_BETWEEN ? 3 : 2, false);
    if (o == NULL) {
        return STATUS_INVALID;
    }
    if (is_single) {
        return leave(run, (o[0].value != NULL) == (step == STEP_EXISTS));
    }
    return leave(run, step == STEP_BETWEEN ? compares(STEP_AT_LEAST, o[0].value, o[1].value) &&
                                                 compares(STEP_AT_MOST, o[0].value, o[2].value)
                                           : judge_two(step, o));
}

static enum status combine(struct run *run, enum program_step step)
{
    const struct operand *o = take(run, step == STEP_NOT ? 1 : 2, true);
    return o == NULL ? STATUS_INVALID
                     : leave(run, step == STEP_NOT   ? !o[0].truth
                                  : step == STEP_AND ? o[0].truth && o[1].truth
                                                     : o[0].truth || o[1].truth);
}

static enum status make(struct run *run, enum program_step step)
{
    const struct operand *o = take(run, step == STEP_SIZE ? 1 : 2, false);
    if (o == NULL) {
        return STATUS_INVALID;
    }
    if (step == STEP_SIZE) {
        struct attribute *size = size_of(run->arena, o[0].value);
        return push(run, (struct operand){.value = size}) ? STATUS_OK : STATUS_INVALID;
    }
    if (step == STEP_IF_NOT_EXISTS) {
        const struct attribute *value = o[0].value != NULL ? o[0].value : o[1].value;
        return push(run, (struct operand){.value = value}) ? STATUS_OK : STATUS_INVALID;
    }
    return step == STEP_LIST_APPEND ? append_lists(run, o) : calculate(run, step == STEP_MINUS, o);
}

static enum status run_step(struct run *run)
{
    uint8_t step = run->rest.data[0];
    struct path path;
    run->rest = bytes_of(run->rest.data + 1, run->rest.size - 1);
    if (step == STEP_PATH) {
        return item_path_decode(&run->rest, &path) &&
                       push(run, (struct operand){.value = item_path_find(&path, run->item)})
                   ? STATUS_OK
                   : STATUS_INVALID;
    }
    if (step == STEP_VALUE) {
        return push_value(run);
    }
    return step >= PROGRAM_STEPS                    ? STATUS_INVALID
           : step == STEP_SIZE || step >= STEP_PLUS ? make(run, (enum program_step)step)
           : step >= STEP_AND                       ? combine(run, (enum program_step)step)
                                                    : judge(run, (enum program_step)step);
}

static enum status run_all(struct run *run, bool truth)
{
    enum status status = STATUS_OK;
    while (run->rest.size > 0 && status == STATUS_OK) {
        status = run_step(run);
    }
    if (run->arena->failed) {
        return STATUS_NO_MEMORY;
    }
    bool good = run->count == 1 && run->stack[0].is_truth == truth;
    return status != STATUS_OK ? status : good ? STATUS_OK : STATUS_INVALID;
}

enum status program_holds(struct bytes program, const struct attribute *item, struct arena *arena,
                          bool *out)
{
    struct run run; /* its stack is large, and only what is pushed is read */
    run.rest = program;
    run.item = item;
    run.arena = arena;
    run.count = 0;
    enum status status = run_all(&run, true);
    *out = status == STATUS_OK && run.stack[0].truth;
    return status == STATUS_VALIDATION ? STATUS_INVALID : status;
}

enum status program_value(struct bytes program, const struct attribute *item, struct arena *arena,
                          struct attribute *out, struct bytes *why)
{
    struct run run;
    run.rest = program;
    run.item = item;
    run.arena = arena;
    run.count = 0;
    run.why = (struct bytes){0};
    enum status status = run_all(&run, false);
    if (status == STATUS_OK && run.stack[0].value == NULL) {
        status = refuse(&run, NOT_THERE);
    }
    if (status == STATUS_OK) {
        attribute_copy(arena, run.stack[0].value, out);
    }
    *why = run.why;
    return status;
}
