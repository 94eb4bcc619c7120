#include "apps/delivery/transfer/leftovers.h"

#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/failure.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "lib/delivery/name/name.h"
#include "lib/delivery/name/pattern.h"
#include "lib/delivery/name/prefix_search.h"

#define SECOND_PATTERN "-yyyy-MM-dd-HH-mm-ss"

enum { REQUEST_KEYS = 100 }; /* what a listing takes from keys_left even if it is empty */

struct leftover_second {
    const char *source; /* the error object's key */
    char text[sizeof(SECOND_PATTERN)];
    uint64_t unix_ms, origin;
};

struct leftover_search {
    struct leftovers *all;
    enum window_part part;
    const struct plan *plan;
    struct error doubt;
    /* Of the listed object: */
    struct bytes key;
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

enum status leftovers_expect(struct leftovers *all, const struct plan *plan, const char *key,
                             uint64_t origin, const struct group *records)
{
    for (size_t i = 0; i < records->records; i++) {
        uint64_t unix_ms = records->items[i].arrival_ms;
        if (i > 0 && give_same_names(plan, unix_ms, records->items[i - 1].arrival_ms)) {
            continue;
        }
        if (!ARRAY_ROOM(all->seconds, all->second_count, all->second_capacity)) {
            return STATUS_NO_MEMORY;
        }
        all->seconds[all->second_count++] =
            (struct leftover_second){.source = key, .unix_ms = unix_ms, .origin = origin};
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
    for (size_t i = 0; i < s->plan->spec.key_count; i++) {
        group.values[i] = s->keys[i].value;
    }
    enum status status = object_name(s->all->delivery, s->plan, &origin, &group, &name);
    if (status != STATUS_OK || (!is_implied && !bytes_equal(buf_bytes(&name), s->key))) {
        return status == STATUS_NO_MEMORY ? status : STATUS_NOT_FOUND;
    }
    struct leftover *added = leftovers_add(s->all, origin.shard, buf_bytes(&name));
    if (added == NULL) {
        return STATUS_NO_MEMORY;
    }
    added->version = s->plan->version;
    added->is_stored |= !is_implied;
    return STATUS_OK;
}

static enum status match_partition(void *context)
{
    const struct leftover_search *s = context;
    AUTO(bundle_release) struct bundle bundle = {0};
    struct bytes values[SPEC_KEYS_MAX] = {0};
    for (size_t i = 0; i < s->plan->spec.key_count; i++) {
        values[i] = s->keys[i].value;
    }
    const struct group *group = bundle_group(&bundle, NULL, values, s->plan->spec.key_count, 0);
    enum status status = group == NULL ? STATUS_NO_MEMORY : match_group(s, group->id, NULL, false);
    /* The name of the partition's errors does not show its keys. */
    return status == STATUS_OK && s->plan->spec.columns[0] != '\0'
               ? match_group(s, group->id, FAILED_CONVERSION, true)
               : status;
}

static enum status match_second(struct leftover_search *s, struct bytes prefix)
{
    static const char *const rejections[] = {FAILED_CONVERSION, FAILED_DATABASE, FAILED_ICEBERG};
    const struct spec *spec = &s->plan->spec;
    if (s->part == WINDOW_DATA) {
        const struct prefix_facts facts = {.zone = s->plan->zone,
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
    if (version != s->plan->version) {
        return STATUS_NOT_FOUND;
    }
    enum status status = STATUS_NOT_FOUND;
    bool shares_second = false;
    ARRAY_SEARCH(size_t, at, all->second_count, strncmp(all->seconds[at].text, time, size) < 0);
    for (; status == STATUS_NOT_FOUND && at < all->second_count &&
           strncmp(all->seconds[at].text, time, size) == 0;
         at++) {
        s->second = &all->seconds[at];
        status = match_second(s, bytes_of(key, (size_t)(name - key)));
        shares_second = shares_second || strcmp(s->second->source, key) != 0;
    }
    /* If no record of a partition was converted, no name shows its keys. */
    if (status == STATUS_NOT_FOUND && shares_second && s->plan->spec.key_count > 0 &&
        strstr(key, FAILED_CONVERSION) != NULL && !name_has_checksum(key)) {
        (void)error_set(&s->doubt, STATUS_UNCERTAIN, "see %s", key);
    }
    return status;
}

static enum status visit_listed(void *context, const char *key, uint64_t bytes)
{
    struct leftover_search *s = context;
    const char *dot = strrchr(key, '.');
    (void)bytes;
    if (atomic_load(s->all->stop) || s->all->keys_left[s->part] == 0) {
        return STATUS_LIMIT;
    }
    s->all->keys_left[s->part]--;
    bool is_redriven = dot != NULL && strcmp(dot, REDRIVEN_EXTENSION) == 0;
    s->key = is_redriven ? bytes_of(key, (size_t)(dot - key)) : bytes_of_string(key);
    struct leftover *known = leftovers_find(s->all, s->key);
    if (known != NULL) {
        known->is_stored = true;
        return STATUS_OK;
    }
    enum status status = STATUS_NOT_FOUND;
    for (const char *at = strstr(key, s->all->delivery); at != NULL && status == STATUS_NOT_FOUND;
         at = strstr(at + 1, s->all->delivery)) {
        status = match_name_at(s, key, at);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static int compare_second_texts(const void *a, const void *b)
{
    const struct leftover_second *left = a, *right = b;
    return strcmp(left->text, right->text);
}

static enum status sort_seconds(struct leftovers *all, const struct zone *zone)
{
    AUTO(buf_release) struct buf text = {0};
    for (size_t i = 0; i < all->second_count; i++) {
        text.size = 0;
        if (pattern_write(bytes_of_string(SECOND_PATTERN), zone, all->seconds[i].unix_ms, &text) !=
            STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
        memcpy(all->seconds[i].text, text.data, strlen(SECOND_PATTERN));
    }
    qsort(all->seconds, all->second_count, sizeof(*all->seconds), compare_second_texts);
    return STATUS_OK;
}

/* Only those of the records' own times, as far as the prefix begins with a time. */
static enum status list_directories(struct leftover_search *s, const struct leftover_scope *scope,
                                    struct objects *objects, struct error *error)
{
    const struct spec *spec = &s->plan->spec;
    size_t *left = &s->all->keys_left[s->part];
    AUTO(buf_release) struct buf listed = {0};
    enum status status = *left == 0 ? STATUS_LIMIT : sort_seconds(s->all, s->plan->zone);
    for (size_t i = 0; i < s->all->second_count && status == STATUS_OK; i++) {
        AUTO(buf_release) struct buf start = {0};
        const struct prefix_facts facts = {.zone = s->plan->zone,
                                           .first_ms = s->all->seconds[i].unix_ms,
                                           .exact = s->part == WINDOW_ERRORS};
        if (prefix_write_start(s->part == WINDOW_DATA ? spec->prefix : spec->error_prefix, &facts,
                               &start) != STATUS_OK ||
            buf_append(&start, "", 1) != STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
        if (bytes_equal(buf_bytes(&start), buf_bytes(&listed))) {
            continue;
        }
        const struct objects_listing listing = {.bucket = scope->bucket,
                                                .prefix = (const char *)start.data,
                                                .visit = visit_listed,
                                                .context = s};
        *left -= min_u64(*left, REQUEST_KEYS);
        status = *left == 0 ? STATUS_LIMIT : objects_each(objects, scope->target, &listing, error);
        listed.size = 0;
        status = status == STATUS_OK ? buf_append(&listed, start.data, start.size) : status;
    }
    return status;
}

enum status leftovers_search(struct leftovers *all, const struct leftover_scope *scope,
                             struct objects *objects, struct error *error)
{
    const struct spec *spec = &scope->plan->spec;
    struct leftover_search s = {.all = all, .part = scope->part, .plan = scope->plan};
    bool are_readable = !spec->names_are_keys && !spec->routes;
    for (size_t i = 0; i < spec->key_count; i++) {
        s.keys[i].name = spec->keys[i].name;
        are_readable = are_readable && prefix_has_key(spec->prefix, spec->keys[i].name);
    }
    enum status status = are_readable || s.part == WINDOW_ERRORS
                             ? list_directories(&s, scope, objects, error)
                             : STATUS_TOO_LARGE;
    if (status == STATUS_OK) {
        *error = s.doubt;
        return s.doubt.status;
    }
    if (status == STATUS_TOO_LARGE) {
        return error_set(error, status, "object names do not show the time and each partition key");
    }
    if (status == STATUS_LIMIT) {
        return error_set(error, status, "the prefix has too many objects to search");
    }
    if (status_is_retryable(status)) {
        all->keys_left[s.part] = 0; /* or each version would wait for the store */
    }
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}
