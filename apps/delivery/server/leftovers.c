#include "apps/delivery/server/leftovers.h"

#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/failure.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "lib/delivery/name/pattern.h"
#include "lib/delivery/name/prefix_search.h"

#define SECOND_PATTERN "-yyyy-MM-dd-HH-mm-ss"

struct leftover_second {
    char text[sizeof(SECOND_PATTERN)];
    uint64_t unix_ms, origin;
};

struct leftover_search {
    struct leftovers *all;
    enum window_part part;
    /* Of the listed object: */
    struct bytes key;
    bool is_redriven;
    struct plan plan; /* a shallow copy with its version */
    const struct leftover_second *second;
    struct prefix_key keys[SPEC_KEYS_MAX];
};

void leftovers_release(struct leftovers *all)
{
    free(all->found);
    free(all->seconds);
    arena_release(&all->arena);
}

struct leftover *leftovers_find(const struct leftovers *all, struct bytes key)
{
    for (size_t i = 0; i < all->count; i++) {
        if (bytes_equal(bytes_of_string(all->found[i].key), key)) {
            return &all->found[i];
        }
    }
    return NULL;
}

struct leftover *leftovers_add(struct leftovers *all, uint64_t origin, struct bytes key)
{
    struct leftover *known = leftovers_find(all, key);
    if (known != NULL) {
        return known;
    }
    const char *copy = (const char *)arena_copy(&all->arena, key).data;
    if (copy == NULL || !ARRAY_ROOM(all->found, all->count, all->capacity)) {
        return NULL;
    }
    all->found[all->count] = (struct leftover){.key = copy, .origin = origin};
    return &all->found[all->count++];
}

static bool give_same_names(const struct plan *plan, uint64_t a_ms, uint64_t b_ms)
{
    return a_ms / 1000 == b_ms / 1000 &&
           !prefix_separates(plan->spec.prefix, plan->zone, a_ms, b_ms) &&
           !prefix_separates(plan->spec.error_prefix, plan->zone, a_ms, b_ms);
}

enum status leftovers_expect(struct leftovers *all, uint64_t origin, const struct group *records)
{
    for (size_t i = 0; i < records->records; i++) {
        AUTO(buf_release) struct buf text = {0};
        struct leftover_second second = {.unix_ms = records->items[i].arrival_ms, .origin = origin};
        if (i > 0 && give_same_names(all->plan, second.unix_ms, records->items[i - 1].arrival_ms)) {
            continue;
        }
        if (pattern_write(bytes_of_string(SECOND_PATTERN), all->plan->zone, second.unix_ms,
                          &text) != STATUS_OK ||
            !ARRAY_ROOM(all->seconds, all->second_count, all->second_capacity)) {
            return STATUS_NO_MEMORY;
        }
        memcpy(second.text, text.data, strlen(SECOND_PATTERN));
        all->seconds[all->second_count++] = second;
    }
    return STATUS_OK;
}

/* Adds the group's object, or with `type` its errors, if that is the listed one or `is_implied`.
 * NOT_FOUND: it is not. */
static enum status match_group(const struct leftover_search *s, struct bytes id, const char *type,
                               bool is_implied)
{
    AUTO(buf_release) struct buf name = {0};
    const struct name_origin origin = {.shard = s->second->origin, .part = REDRIVE_PART};
    struct group group = {.id = id, .error_type = type, .first_ms = s->second->unix_ms};
    for (size_t i = 0; i < s->plan.spec.key_count; i++) {
        group.values[i] = s->keys[i].value;
    }
    enum status status = object_name(s->all->delivery, &s->plan, &origin, &group, &name);
    if (status != STATUS_OK || (!is_implied && !bytes_equal(buf_bytes(&name), s->key))) {
        return status == STATUS_NO_MEMORY ? status : STATUS_NOT_FOUND;
    }
    struct leftover *added = leftovers_add(s->all, origin.shard, buf_bytes(&name));
    if (added == NULL) {
        return STATUS_NO_MEMORY;
    }
    added->is_redriven |= s->is_redriven;
    return STATUS_OK;
}

static enum status match_partition(void *context)
{
    const struct leftover_search *s = context;
    AUTO(bundle_release) struct bundle bundle = {0};
    struct bytes values[SPEC_KEYS_MAX] = {0};
    for (size_t i = 0; i < s->plan.spec.key_count; i++) {
        values[i] = s->keys[i].value;
    }
    const struct group *group = bundle_group(&bundle, NULL, values, s->plan.spec.key_count, 0);
    enum status status = group == NULL ? STATUS_NO_MEMORY : match_group(s, group->id, NULL, false);
    /* The name of the partition's errors does not show its keys. */
    return status == STATUS_OK && s->plan.spec.columns[0] != '\0'
               ? match_group(s, group->id, FAILED_CONVERSION, true)
               : status;
}

static enum status match_second(struct leftover_search *s, struct bytes prefix)
{
    static const char *const rejections[] = {FAILED_CONVERSION, FAILED_DATABASE, FAILED_ICEBERG};
    const struct spec *spec = &s->plan.spec;
    if (s->part == WINDOW_DATA) {
        const struct prefix_facts facts = {.zone = s->plan.zone,
                                           .first_ms = s->second->unix_ms,
                                           .key_count = spec->key_count,
                                           .keys_are_folders = spec->keys_are_folders};
        return spec->key_count == 0
                   ? match_partition(s)
                   : prefix_read_keys(spec->prefix, &facts, prefix, s->keys, match_partition, s);
    }
    enum status status =
        match_group(s, bytes_of_string(FAILED_PROCESSING), FAILED_PROCESSING, false);
    for (size_t i = 0; i < sizeof(rejections) / sizeof(*rejections) && status == STATUS_NOT_FOUND;
         i++) {
        status = match_group(s, bytes_of_string(""), rejections[i], false);
    }
    return status;
}

/* `name` is where the delivery's name stands in the key. */
static enum status match_name_at(struct leftover_search *s, const char *key, const char *name)
{
    const struct leftovers *all = s->all;
    const char *dash = name + strlen(all->delivery);
    size_t size = strlen(SECOND_PATTERN);
    char *time = NULL;
    unsigned long version = strtoul(dash + (*dash == '-'), &time, 10);
    if (version > all->plan->version) {
        return STATUS_NOT_FOUND;
    }
    s->plan.version = (uint32_t)version;
    enum status status = STATUS_NOT_FOUND;
    ARRAY_SEARCH(size_t, at, all->second_count, strncmp(all->seconds[at].text, time, size) < 0);
    for (; status == STATUS_NOT_FOUND && at < all->second_count &&
           strncmp(all->seconds[at].text, time, size) == 0;
         at++) {
        s->second = &all->seconds[at];
        status = match_second(s, bytes_of(key, (size_t)(name - key)));
    }
    return status;
}

static enum status visit_listed(void *context, const char *key, uint64_t bytes)
{
    struct leftover_search *s = context;
    const char *dot = strrchr(key, '.');
    (void)bytes;
    s->is_redriven = dot != NULL && strcmp(dot, REDRIVEN_EXTENSION) == 0;
    s->key = s->is_redriven ? bytes_of(key, (size_t)(dot - key)) : bytes_of_string(key);
    struct leftover *known = leftovers_find(s->all, s->key);
    if (known != NULL) {
        known->is_redriven |= s->is_redriven;
        return STATUS_OK;
    }
    enum status status = STATUS_NOT_FOUND;
    for (const char *at = strstr(key, s->all->delivery); at != NULL && status == STATUS_NOT_FOUND;
         at = strstr(at + 1, s->all->delivery)) {
        status = match_name_at(s, key, at);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* What all possible names begin with, as a string. */
static enum status write_common_start(const struct leftovers *all, enum window_part part,
                                      struct buf *out)
{
    const struct spec *spec = &all->plan->spec;
    AUTO(buf_release) struct buf other = {0};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < all->second_count && status == STATUS_OK; i++) {
        const struct prefix_facts facts = {.zone = all->plan->zone,
                                           .first_ms = all->seconds[i].unix_ms,
                                           .exact = part == WINDOW_ERRORS};
        size_t same = other.size = 0;
        status = prefix_write_start(part == WINDOW_DATA ? spec->prefix : spec->error_prefix, &facts,
                                    i == 0 ? out : &other);
        while (same < out->size && same < other.size && out->data[same] == other.data[same]) {
            same++;
        }
        out->size = i == 0 ? out->size : same;
    }
    return status == STATUS_OK ? buf_append(out, "", 1) : status;
}

static int compare_second_texts(const void *a, const void *b)
{
    const struct leftover_second *left = a, *right = b;
    return strcmp(left->text, right->text);
}

enum status leftovers_search(struct leftovers *all, enum window_part part, struct objects *objects,
                             const struct target *target, const char *bucket, struct error *error)
{
    if (all->second_count == 0) {
        return STATUS_OK;
    }
    const struct spec *spec = &all->plan->spec;
    AUTO(buf_release) struct buf start = {0};
    AUTO(free_pointer) struct leftover_search *s = calloc(1, sizeof(*s));
    if (s == NULL || write_common_start(all, part, &start) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    s->all = all;
    s->part = part;
    s->plan.spec = *spec;
    s->plan.zone = all->plan->zone;
    bool are_readable = !spec->names_are_keys && !spec->routes;
    for (size_t i = 0; i < spec->key_count; i++) {
        s->keys[i].name = spec->keys[i].name;
        are_readable = are_readable && prefix_has_key(spec->prefix, spec->keys[i].name);
    }
    qsort(all->seconds, all->second_count, sizeof(*all->seconds), compare_second_texts);
    const struct objects_listing listing = {
        .bucket = bucket, .prefix = (const char *)start.data, .visit = visit_listed, .context = s};
    enum status status = are_readable || part == WINDOW_ERRORS
                             ? objects_each(objects, target, &listing, error)
                             : STATUS_TOO_LARGE;
    if (status == STATUS_TOO_LARGE) {
        return error_set(error, STATUS_INVALID,
                         "object names do not show the time and each partition key");
    }
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}
