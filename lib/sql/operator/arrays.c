#include "lib/sql/operator/arrays.h"

#include "base/array.h"
#include "lib/sql/operator/functions.h"
#include "lib/sql/operator/nested.h"
#include "lib/sql/record/nested.h"

enum fault scalar_nested_convert(struct scalar *s, const union cell *a, union cell *out)
{
    struct json_reader json = scan_of(a[0].text, s->arena);
    struct nested_mismatch mismatch;
    (void)budget_spend(s->budget, a[0].text.size / 4);
    enum convert result = nested_read(*s->memory, &json, &out->text, &mismatch);
    if (result == CONVERT_OK && json_peek(&json) == 0) {
        s->is_null = out->text.data[0] == 'n' && s->e->parameter != MISMATCH_UNCHANGED;
        return FAULT_NONE;
    }
    *out = a[0];
    s->is_null = s->e->parameter == MISMATCH_NULL;
    return result == CONVERT_MEMORY            ? FAULT_MEMORY
           : s->e->parameter != MISMATCH_FAULT ? FAULT_NONE
           : result == CONVERT_OVERFLOW        ? FAULT_OVERFLOW
                                               : FAULT_INVALID_ARGUMENT;
}

enum fault scalar_nested_text(struct scalar *s, const union cell *a, union cell *out)
{
    struct json json = {0};
    nested_write(s->e->arguments[0]->type, a[0], &json);
    return json_result(s, &json, out);
}

enum fault scalar_nested_pieces(struct scalar *s, const union cell *a, union cell *out)
{
    struct builder made = {0};
    for (size_t i = 0; i < s->e->argument_count; i++) {
        builder_add(&made, a[i].text);
    }
    return builder_end(&made, s, out);
}

enum fault scalar_nested_order(struct scalar *s, const union cell *a, union cell *out)
{
    out->integer = nested_compare(a[0].text, a[1].text, s->arena);
    return FAULT_NONE;
}

/* ---- the elements of a call's arguments ---- */

struct element {
    struct bytes name, value;
    uint32_t position;
    bool is_dropped;
};

struct elements {
    struct element *list;
    size_t count, first_count; /* of all arguments, and of the first */
    struct arena scratch;
    bool is_descending, has_nulls_last;
};

static enum fault gather(struct scalar *s, const union cell *a, struct elements *out)
{
    enum { ELEMENT_STEPS = 16 }; /* pays for sorting, and bounds the memory */
    struct buf list = {0};
    for (size_t i = 0; i < s->e->argument_count && type_is_json(s->e->arguments[i]->type); i++) {
        struct json_walk walk;
        for ((void)json_walk_begin(&walk, a[i].text, s->arena); json_walk_next(&walk);) {
            struct element element = {walk.name, walk.value, (uint32_t)out->count++, false};
            if (!budget_spend(s->budget, ELEMENT_STEPS)) {
                return FAULT_STEPS;
            }
            if (buf_append(&list, &element, sizeof(element)) != STATUS_OK) {
                return FAULT_MEMORY;
            }
            out->list = (struct element *)(void *)list.data;
            out->first_count += i == 0;
        }
    }
    return FAULT_NONE;
}

static bool is_null(const struct element *element)
{
    return element->value.data[0] == 'n';
}

static int by_position(const void *left, const void *right)
{
    const struct element *a = left, *b = right;
    return (a->position > b->position) - (a->position < b->position);
}

static int by_text(const void *left, const void *right)
{
    const struct element *a = left, *b = right;
    const union cell first = {.text = a->value};
    const union cell second = {.text = b->value};
    int order = cell_compare(type_string(), first, second);
    return order != 0 ? order : by_position(a, b);
}

static int by_value(const void *left, const void *right, void *context)
{
    const struct element *a = left, *b = right;
    struct elements *all = context;
    int order = nested_compare(a->value, b->value, &all->scratch);
    if (!all->scratch.failed) {
        arena_reuse(&all->scratch);
    }
    return (is_null(a) || is_null(b) ? all->has_nulls_last : all->is_descending) ? -order : order;
}

static void sort(struct elements *all, bool is_descending, bool has_nulls_last)
{
    all->is_descending = is_descending;
    all->has_nulls_last = has_nulls_last;
    if (all->count > 1) {
        qsort_r(all->list, all->count, sizeof(*all->list), by_value, all);
    }
}

/* Looks at each run of equal elements. Only ARRAY_REMOVE keeps more than the first of a run. */
static void combine(struct elements *all, enum array_function function)
{
    struct element *list = all->list;
    array_sort(list, all->count, sizeof(*list), by_text);
    for (size_t from = 0, to = 0; from < all->count; from = to) {
        do {
            to++;
        } while (to < all->count && bytes_equal(list[from].value, list[to].value));
        bool in_first = list[from].position < all->first_count;
        bool in_second = list[to - 1].position >= all->first_count;
        bool is_kept =
            function == ARRAY_UNION || (in_first && in_second == (function == ARRAY_INTERSECT));
        for (size_t i = from; i < to; i++) {
            list[i].is_dropped = !is_kept || (i > from && function != ARRAY_REMOVE);
        }
    }
    array_sort(list, all->count, sizeof(*list), by_position);
}

/* Both ends are included. They count from 1, or from -1 at the end; 0 is 1. */
static void slice(struct elements *all, int64_t from, int64_t to)
{
    int64_t count = (int64_t)all->count;
    from += from < 0 ? count + 1 : 0;
    to += to < 0 ? count + 1 : 0;
    for (int64_t i = 1; i <= count; i++) {
        all->list[i - 1].is_dropped = i < from || i > to + (to == 0);
    }
}

static int64_t position(const struct elements *all)
{
    for (size_t i = 0; i < all->first_count; i++) {
        if (bytes_equal(all->list[i].value, all->list[all->count - 1].value)) {
            return (int64_t)i + 1;
        }
    }
    return 0;
}

/* The first array names the elements of the second. False: their lengths differ, or a key is null. */
static bool zip(struct elements *all)
{
    bool is_good = all->count == 2 * all->first_count;
    for (size_t i = 0; is_good && i < all->first_count; i++) {
        struct element *key = &all->list[i], *value = key + all->first_count;
        struct json_reader json = scan_of(key->value, &all->scratch);
        key->is_dropped = true;
        value->name = key->value;
        is_good = *json.at == '"' ? scan_text(&json, &value->name) == STATUS_OK : !is_null(key);
    }
    return is_good;
}

static enum fault write_all(struct scalar *s, const struct elements *all,
                            enum array_function function, union cell *out)
{
    struct json json = {.compact = true};
    bool is_map = function == MAP_UNION || function == MAP_FROM_ARRAYS;
    (is_map ? json_object_begin : json_array_begin)(&json, NULL);
    for (size_t i = 0; i < all->count; i++) {
        const struct element *e = &all->list[function == ARRAY_REVERSE ? all->count - 1 - i : i];
        if (function == MAP_KEYS) {
            json_text(&json, NULL, e->name);
        } else if (function == MAP_ENTRIES) {
            json_object_begin(&json, NULL);
            json_text(&json, "key", e->name);
            json_raw(&json, "value", e->value);
            json_object_end(&json);
        } else if (!e->is_dropped) {
            if (is_map) {
                json_key(&json, e->name);
            }
            json_raw(&json, NULL, e->value);
        }
    }
    (is_map ? json_object_end : json_array_end)(&json);
    return json_result(s, &json, out);
}

static enum fault apply(struct scalar *s, struct elements *all, const union cell *a,
                        union cell *out)
{
    enum array_function function = (enum array_function)s->e->parameter;
    if (function == ARRAY_POSITION) {
        out->integer = position(all);
        return FAULT_NONE;
    }
    if (function >= ARRAY_MIN && function <= ARRAY_ELEMENT) {
        sort(all, function == ARRAY_MAX, true);
        out->text = all->count > 0 ? all->list[0].value : bytes_of_string("null");
        return function == ARRAY_ELEMENT && all->count > 1 ? FAULT_INVALID_ARGUMENT : FAULT_NONE;
    }
    if (function >= ARRAY_UNION && function <= ARRAY_REMOVE) {
        combine(all, function);
    } else if (function == ARRAY_SLICE) {
        slice(all, a[1].integer, a[2].integer);
    } else if (function == ARRAY_SORT) {
        sort(all, !a[1].integer, !a[2].integer);
    } else if (function == MAP_FROM_ARRAYS && !zip(all)) {
        return FAULT_INVALID_ARGUMENT;
    }
    return write_all(s, all, function, out);
}

enum fault scalar_array_function(struct scalar *s, const union cell *a, union cell *out)
{
    struct elements all = {0};
    enum fault fault = gather(s, a, &all);
    fault = fault == FAULT_NONE ? apply(s, &all, a, out) : fault;
    fault = all.scratch.failed ? FAULT_MEMORY : fault;
    arena_release(&all.scratch);
    free(all.list);
    return fault;
}
