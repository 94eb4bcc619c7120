/* A list has a line SEQUENCE_NUMBER.SUB_SEQUENCE_NUMBER.PART for each record. */
#include "apps/delivery/redrive/overlap.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/trace.h"

#define LIST_EXTENSION ".retried"

enum { NAME_BYTES = WEIR_SEQUENCE_NUMBER_BYTES + 24 };

struct overlapping {
    uint64_t hash;  /* of its line */
    uint32_t store; /* 0: a retry has delivered it */
    uint64_t id;
    bool is_taken; /* by one of several equal rows */
};

static struct bytes write_name(const char *number, uint32_t sub_sequence, uint32_t part,
                               char out[NAME_BYTES])
{
    (void)snprintf(out, NAME_BYTES, "%s.%u.%u", number, sub_sequence, part);
    return bytes_of_string(out);
}

static struct bytes name_of(const Weir__RejectedRecord *kept, char out[NAME_BYTES])
{
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    const struct weir_read_record record = rejected_as_record(kept);
    weir_sequence_number(&record.position, number);
    return write_name(number, kept->sub_sequence, kept->part, out);
}

static uint64_t hash_of(struct bytes name)
{
    uint8_t digest[SHA256_BYTES];
    sha256_of(name, digest);
    return get_u64(digest);
}

/* What the keys of the delivery's lists begin with. */
static void write_list_start(const struct spec *spec, const char *delivery,
                             char out[NAME_BYTES_MAX + 1])
{
    const char *expression = strstr(spec->error_prefix, "!{");
    int size = expression != NULL ? (int)(expression - spec->error_prefix) : PREFIX_BYTES_MAX;
    (void)snprintf(out, NAME_BYTES_MAX + 1, "%.*s_%s-", size, spec->error_prefix, delivery);
}

void overlap_note_retried(struct transfer *t, size_t end)
{
    AUTO(buf_release) struct buf lines = {0};
    AUTO(made_object_release) struct made_object made = {0};
    const struct sending s = {.transfer = t, .sink = t->sink, .plan = t->plan};
    char start[NAME_BYTES_MAX + 1], name[NAME_BYTES];
    enum status status = STATUS_OK;
    for (size_t i = 0; i < end && status == STATUS_OK; i++) {
        if (t->second_try->records[i] != NULL && !t->is_rejected_again[i]) {
            struct bytes line = name_of(t->second_try->records[i], name);
            name[line.size] = '\n';
            status = buf_append(&lines, line.data, line.size + 1);
        }
    }
    enum place_role role = keeps_objects(&s) ? PLACE_MAIN : PLACE_BACKUP;
    if (lines.size == 0 || (role == PLACE_BACKUP && t->plan->spec.backup[0] == '\0')) {
        return;
    }
    write_list_start(&t->plan->spec, t->parcel.delivery, start);
    (void)snprintf(name, sizeof(name), "%016llx" LIST_EXTENSION,
                   (unsigned long long)t->parcel.origin.shard);
    status = status == STATUS_OK ? buf_append(&made.name, start, strlen(start)) : status;
    status = status == STATUS_OK ? buf_append(&made.name, name, strlen(name)) : status;
    made.body = buf_bytes(&lines);
    const struct object object = object_of(&s, role, &made);
    struct error error = {.text = "out of memory"};
    struct place *place = status == STATUS_OK ? place_of(&s, role, &error) : NULL;
    if (place == NULL ||
        objects_put(sink_objects(t->sink), &place->target, &object, &error) != STATUS_OK) {
        trace(TRACE_WARNING, "delivery", "%s: a redrive would repeat the retried records: %s",
              t->parcel.delivery, error.text);
    }
    place_drop(place);
}

/* ---- for a redrive ---- */

static bool add(struct overlap *all, struct overlapping one)
{
    if (!ARRAY_ROOM(all->list, all->count, all->capacity)) {
        all->has_failed = true;
        return false;
    }
    all->list[all->count++] = one;
    return true;
}

static bool add_open(void *context, uint64_t id, const Weir__RejectedRecord *record)
{
    struct overlap *all = context;
    char name[NAME_BYTES];
    return record->message != NULL ||
           add(all, (struct overlapping){
                        .hash = hash_of(name_of(record, name)), .store = all->store, .id = id});
}

static enum status load_open(struct redrive *r, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct rejected_filter filter = {.kind = WEIR__FLOW__KIND__DELIVERY, .flow = r->name};
    Weir__RejectedReply *list = NULL;
    struct weir_error why = {0};
    enum weir_status status =
        rejected_list(r->worker->client, &filter, KEEP_CALL_MS, &arena, &list, &why);
    for (size_t i = 0; status == WEIR_OK && i < list->n_stores; i++) {
        const Weir__RejectedStore *store = list->stores[i];
        const struct rejected_reading reading = {
            .store = store->id, .visit = add_open, .context = &r->overlap};
        if (store->retry != NULL && store->retry->state != WEIR__REJECTED_RETRY__STATE__ENDED) {
            return error_set(error, STATUS_BUSY, "a retry of its rejected records is under way");
        }
        r->overlap.store = store->id;
        status = store->is_orphaned || store->open == 0
                     ? WEIR_OK
                     : rejected_read(r->worker->client, &reading, KEEP_CALL_MS, &why);
    }
    return status == WEIR_OK || status == WEIR_UNSUPPORTED
               ? STATUS_OK
               : error_set(error, (enum status)status, "cannot read its kept records: %s",
                           why.text);
}

static enum status load_retried(struct redrive *r, struct error *error)
{
    char start[NAME_BYTES_MAX + 1];
    enum status status = STATUS_OK;
    write_list_start(&r->plan->spec, r->name, start);
    for (const char *key = NULL;
         status == STATUS_OK && (key = next_listed_key(&r->keys, key)) != NULL;) {
        AUTO(buf_release) struct buf body = {0};
        const struct object object = redrive_object_at(r, key);
        const size_t origin_digits = 16;
        if (strncmp(key, start, strlen(start)) == 0 &&
            strlen(key) > strlen(start) + origin_digits &&
            strcmp(key + strlen(start) + origin_digits, LIST_EXTENSION) == 0) {
            status = objects_get(sink_objects(r->sink), &r->place->target, &object, &body, error);
        }
        for (struct bytes rest = buf_bytes(&body); rest.size > 0;) {
            (void)add(&r->overlap, (struct overlapping){.hash = hash_of(failure_take_line(&rest))});
        }
    }
    return status;
}

/* A record that was rejected again after a rewind is open, whatever a list says. */
static int by_hash_open_first(const void *left, const void *right)
{
    const struct overlapping *a = left, *b = right;
    return a->hash != b->hash ? (a->hash > b->hash) - (a->hash < b->hash)
                              : (a->store < b->store) - (a->store > b->store);
}

bool overlap_load(struct redrive *r)
{
    struct error error = {.text = "out of memory"};
    if (load_open(r, &error) != STATUS_OK || load_retried(r, &error) != STATUS_OK ||
        r->overlap.has_failed) {
        redrive_say(r, error.text, false);
        return false;
    }
    array_sort(r->overlap.list, r->overlap.count, sizeof(*r->overlap.list), by_hash_open_first);
    return true;
}

static struct overlapping *find_part(const struct overlap *all, const struct failure *failure,
                                     uint32_t part)
{
    char name[NAME_BYTES];
    uint64_t hash =
        hash_of(write_name(failure->sequence_number, failure->item.sub_sequence, part, name));
    ARRAY_SEARCH(size_t, at, all->count, all->list[at].hash < hash);
    return at < all->count && all->list[at].hash == hash ? &all->list[at] : NULL;
}

/* NULL: the line's record is neither open nor retried. */
static struct overlapping *find(const struct overlap *all, struct bytes line)
{
    AUTO(arena_release) struct arena arena = {0};
    struct failure failure;
    if (all->count == 0 || !failure_read(line, &arena, &failure) ||
        failure.sequence_number == NULL) {
        return NULL;
    }
    uint32_t part = kept_part_of(failure.record);
    struct overlapping *found = find_part(all, &failure, part), *next;
    while (found != NULL && found->is_taken &&
           (next = find_part(all, &failure, part += 2)) != NULL) {
        found = next;
    }
    return found != NULL ? found : find_part(all, &failure, 0);
}

enum status overlap_filter(struct redrive *r, struct bytes lines, struct buf *out)
{
    enum status status = STATUS_OK;
    while (lines.size > 0 && status == STATUS_OK) {
        const struct bytes line = failure_take_line(&lines);
        struct overlapping *found = find(&r->overlap, line);
        if (found != NULL && found->store == 0) {
            found->is_taken = true;
        } else if (line.size > 0) {
            status = buf_append(out, line.data, line.size);
            status = status == STATUS_OK ? buf_append(out, "\n", 1) : status;
        }
    }
    return status;
}

/* The lines of one object are from one source, and so from one store. */
bool overlap_close(struct redrive *r, const struct errors *errors)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t *ids = arena_take(&arena, errors->count * sizeof(*ids));
    struct rejected_choice choice = {.ids = ids};
    struct group_reader in = group_reader_at(errors->bundle.groups, 0);
    struct bytes line;
    for (size_t i = 0; ids != NULL && group_next(&in, &line) != NULL; i++) {
        struct overlapping *found = errors->is_rejected_again[i] ? NULL : find(&r->overlap, line);
        if (found != NULL && found->store != 0 && !found->is_taken) {
            found->is_taken = true;
            choice.store = found->store;
            ids[choice.count++] = found->id;
        }
    }
    kept_sort_ids(ids, choice.count);
    Weir__RejectedReply *reply = NULL;
    struct weir_error why = {.text = "out of memory"};
    if (ids == NULL ||
        (choice.count > 0 && rejected_dismiss(r->worker->client, &choice, KEEP_CALL_MS, &arena,
                                              &reply, &why) != WEIR_OK)) {
        redrive_say(r, why.text, false);
        return false;
    }
    return true;
}
