#include "base/metrics_merge.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/crc32c.h"

/* A family or a sample. Entries are linked by their index; 0 is none. */
struct entry {
    struct bytes key; /* a family's HELP and TYPE lines, or a sample's name and labels */
    double value;
    size_t next;            /* sample of the same family */
    size_t last;            /* of a family: its last sample, or itself. 0 in a sample */
    enum metrics_rule rule; /* of a family */
    uint32_t series_lines;  /* of a family: the lines of one series */
};

struct merge {
    struct entry *entries;
    size_t count, capacity;
    size_t *slots; /* a hash table of entries, at most half full */
    size_t slot_count;
    enum metrics_rule (*rule_of)(struct bytes family);
};

/* The entry with this key. 0: out of memory. */
static size_t find_or_add(struct merge *all, struct bytes key)
{
    size_t slot = crc32c(0, key.data, key.size) % all->slot_count;
    while (all->slots[slot] != 0 && !bytes_equal(all->entries[all->slots[slot]].key, key)) {
        slot = (slot + 1) % all->slot_count;
    }
    if (all->slots[slot] == 0 && ARRAY_ROOM(all->entries, all->count, all->capacity)) {
        all->entries[all->count] = (struct entry){.key = key};
        all->slots[slot] = all->count++;
    }
    return all->slots[slot];
}

static const char *last_space(const char *line, const char *end)
{
    return memrchr(line, ' ', (size_t)(end - line));
}

static size_t add_family(struct merge *all, const char *help, const char *type, const char *end)
{
    const char *name = type + strlen("# TYPE "), *space = last_space(type, end);
    size_t index = find_or_add(all, bytes_of(help, (size_t)(end - help)));
    struct entry *family = &all->entries[index];
    if (index != 0 && family->last == 0) {
        family->last = index;
        family->series_lines = space[1] == 'h' ? HISTOGRAM_BUCKETS + 3 : 1;
        family->rule =
            space[1] == 'g' ? all->rule_of(bytes_of(name, (size_t)(space - name))) : METRICS_SUM;
    }
    return index;
}

static bool add_sample(struct merge *all, size_t family_index, const char *line, const char *end)
{
    const char *space = last_space(line, end);
    size_t count = all->count, index = find_or_add(all, bytes_of(line, (size_t)(space - line)));
    struct entry *family = &all->entries[family_index], *sample = &all->entries[index];
    double value = strtod(space, NULL);
    if (index == count) {
        all->entries[family->last].next = index;
        family->last = index;
        sample->value = value;
    } else if (index != 0) {
        sample->value = family->rule == METRICS_SUM   ? sample->value + value
                        : family->rule == METRICS_MAX ? fmax(sample->value, value)
                                                      : fmin(sample->value, value);
    }
    return index != 0;
}

static bool add_page(struct merge *all, const struct metrics *page)
{
    const char *text = (const char *)page->out.data, *before = text;
    size_t family = 0;
    bool ok = !page->failed;
    for (size_t at = 0; ok && at < page->out.size;) {
        const char *line = text + at, *end = memchr(line, '\n', page->out.size - at);
        if (line[0] != '#') {
            ok = add_sample(all, family, line, end);
        } else if (line[2] == 'T') {
            family = add_family(all, before, line, end);
            ok = family != 0;
        }
        before = line;
        at = (size_t)(end + 1 - text);
    }
    return ok;
}

static void write_line(struct metrics *m, struct bytes key, const char *rest)
{
    m->failed = m->failed || buf_append(&m->out, key.data, key.size) != STATUS_OK ||
                buf_append(&m->out, rest, strlen(rest)) != STATUS_OK;
}

static void write_family(const struct merge *all, const struct entry *family, struct metrics *m)
{
    uint32_t lines = 0, lines_max = METRICS_SERIES_MAX * family->series_lines;
    write_line(m, family->key, "\n");
    for (size_t i = family->next; i != 0; i = all->entries[i].next) {
        double value = all->entries[i].value;
        char text[40];
        if (lines++ < lines_max) {
            (void)snprintf(text, sizeof(text), " %.*g\n", value == floor(value) ? 17 : 15, value);
            write_line(m, all->entries[i].key, text);
        }
    }
    m->left_out += lines > lines_max ? (lines - lines_max) / family->series_lines : 0;
}

static size_t count_lines(const struct metrics *page)
{
    size_t lines = 0;
    for (size_t i = 0; i < page->out.size; i++) {
        lines += page->out.data[i] == '\n';
    }
    return lines;
}

void metrics_merge(struct metrics *m, const struct metrics *pages, size_t count,
                   enum metrics_rule (*rule_of)(struct bytes family))
{
    struct metrics merged = {.left_out = m->left_out};
    struct merge all = {.slot_count = 2 * count_lines(m) + 1, .rule_of = rule_of};
    for (size_t i = 0; i < count; i++) {
        all.slot_count += 2 * count_lines(&pages[i]);
        merged.left_out += pages[i].left_out;
    }
    all.slots = calloc(all.slot_count, sizeof(*all.slots));
    all.entries = calloc(1, sizeof(*all.entries));
    all.count = all.capacity = 1;
    merged.failed = all.slots == NULL || all.entries == NULL || !add_page(&all, m);
    for (size_t i = 0; i < count && !merged.failed; i++) {
        merged.failed = !add_page(&all, &pages[i]);
    }
    for (size_t i = 1; i < all.count && !merged.failed; i++) {
        if (all.entries[i].last != 0) {
            write_family(&all, &all.entries[i], &merged);
        }
    }
    free(all.slots);
    free(all.entries);
    metrics_release(m);
    *m = merged;
}
