/* Records that one version of a definition has processed enter another. The steps are unpacking,
 * splitting or the input format, the function, and sorting by partition keys. What a step has done to a record is neither
 * undone nor done twice. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/format/format.h"
#include "apps/delivery/record/origin.h"
#include "apps/delivery/record/record.h"
#include "apps/delivery/record/route.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "lib/delivery/spec/tables.h"

/* How far a record has come. */
enum stage { STAGE_RAW, STAGE_UNPACKED, STAGE_OBJECT, STAGE_PASSED, STAGE_ROUTED };

struct entering {
    struct transfer *transfer;
    const struct reentry *from;
    struct spec *spec; /* the transfer's, without the steps that the present record has behind it */
    bool takes_passed; /* those from STAGE_PASSED on enter now; else all others */
    bool keeps_errors; /* they stay errors */
    struct bytes
        table; /* that the present record was routed to; empty: a line of errors does not say */
};

static bool begins_with(const char *text, const char *beginning)
{
    return strncmp(text, beginning, strlen(beginning)) == 0;
}

/* Of a record that has failed with this code; "": of one that is sorted into its object. */
static enum stage stage_of(const struct spec *old, const char *code)
{
    if (begins_with(code, "Decompression.") || begins_with(code, "CloudWatchLogProcessing.") ||
        strcmp(code, DECODING_ERROR) == 0 || strcmp(code, DETAILS_ERROR) == 0 ||
        strcmp(code, WHOLE_RECORD) == 0) {
        return STAGE_RAW;
    }
    bool is_read = strcmp(code, INPUT_FORMAT_ERROR) != 0;
    if (is_read && old->function[0] != '\0' && !begins_with(code, "RecordDeAggregation.") &&
        !begins_with(code, "Lambda.")) {
        bool needs_route =
            strcmp(code, ROUTE_FAILED) == 0 || begins_with(code, "DynamicPartitioning.");
        return old->routes && !needs_route ? STAGE_ROUTED : STAGE_PASSED;
    }
    if (is_read && old->input != INPUT_RAW) {
        return STAGE_OBJECT;
    }
    return old->unpack == SPEC_UNPACK_NOTHING ? STAGE_RAW : STAGE_UNPACKED;
}

/* Its operation is in its data by now. The function might drop its own output, so it is not asked. */
static enum status enter_routed(const struct entering *e, struct bytes record,
                                const struct item *item)
{
    static const struct record_keys none;
    e->spec->key_count = 0;
    enum status status = record_add_passed(e->spec, record, item, &none, e->transfer->bundle);
    e->spec->key_count = e->transfer->plan->spec.key_count;
    return status;
}

/* CANCELLED: the transfer has stopped while it waited for a schema, and has its trouble. */
static enum status decode_until_done(const struct entering *e, struct source_record *source,
                                     struct decoding *room)
{
    enum { SCHEMA_WAIT_MS = 2000 };
    struct transfer *t = e->transfer;
    const struct sending s = {.transfer = t, .sink = t->sink, .plan = t->plan};
    struct retry retry = {0};
    struct error why;
    while (record_decode(e->spec, t->plan->registry, SCHEMA_WAIT_MS, source, room, &why) !=
           STATUS_OK) {
        if (!transfer_retry(&s, &retry, why.text)) {
            return STATUS_CANCELLED;
        }
    }
    transfer_retry_done(&s, &retry);
    return STATUS_OK;
}

/* A key that is decoded only now needs a new origin. The bundle's origins may move meanwhile. */
static enum status enter_with_key(const struct entering *e, enum stage stage,
                                  struct source_record source, const struct item *item)
{
    AUTO(decoding_release) struct decoding room = {.worker = e->transfer->worker};
    AUTO(buf_release) struct buf copy = {0};
    struct bundle *bundle = e->transfer->bundle;
    struct bytes kept = origin_of(buf_bytes(&bundle->origins), item);
    struct metadata_values origin;
    if (kept.size > 0 && buf_append(&copy, kept.data, kept.size) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    bool has_origin = origin_read(buf_bytes(&copy), &origin);
    source.key.text = has_origin ? origin.key : source.partition_key;
    source.details = has_origin ? &origin.details : NULL; /* a header may have the schema's ID */
    enum status status = stage == STAGE_RAW ? decode_until_done(e, &source, &room) : STATUS_OK;
    source.details = has_origin && room.key.size > 0 ? &origin.details : NULL;
    return status == STATUS_OK
               ? record_add(e->spec, &e->transfer->plan->columns, &source, item, bundle)
               : status;
}

static enum status enter(const struct entering *e, enum stage stage, struct bytes record,
                         struct bytes partition_key, const struct item *item)
{
    AUTO(buf_release) struct buf packed = {0};
    enum spec_unpack wanted = e->transfer->plan->spec.unpack;
    if ((stage >= STAGE_PASSED) != e->takes_passed) {
        return STATUS_OK;
    }
    /* A row that has waited for its columns is still Avro or Protobuf. */
    if (stage == STAGE_OBJECT && e->from->spec->registry[0] != '\0' &&
        (item->writer != 0 || record.size == 0 || record.data[0] != '{')) {
        stage = STAGE_RAW;
    }
    /* A function that is asked about its own output may name another table. */
    bool has_choice = spec_has_several_tables(e->spec) ||
                      (e->spec->routes && spec_has_several_tables(e->from->spec));
    if (has_choice &&
        (stage == STAGE_ROUTED || (stage == STAGE_PASSED && e->spec->function[0] != '\0'))) {
        return record_add_to_table(e->spec, stage == STAGE_ROUTED ? e->table : (struct bytes){0},
                                   record, item, e->transfer->bundle);
    }
    if (stage == STAGE_ROUTED) {
        return enter_routed(e, record, item);
    }
    enum input_format input = e->transfer->plan->spec.input;
    bool is_event =
        stage == STAGE_OBJECT && e->from->spec->input == INPUT_JSON && input == INPUT_DEBEZIUM;
    e->spec->input = stage < STAGE_OBJECT || is_event ? input : INPUT_RAW;
    /* A later stage has passed the filter, and may no longer have its fields. */
    e->spec->row_filter = stage < STAGE_OBJECT ? e->transfer->plan->spec.row_filter : NULL;
    e->spec->unpack = stage == STAGE_RAW ? wanted : SPEC_UNPACK_NOTHING;
    if (stage == STAGE_UNPACKED && e->from->spec->unpack == SPEC_UNPACK_GZIP &&
        wanted != SPEC_UNPACK_GZIP && wanted != SPEC_UNPACK_NOTHING) {
        enum status status = format_pack(FORMAT_GZIP, record, &packed); /* it is half unpacked */
        if (status != STATUS_OK) {
            return status;
        }
        e->spec->unpack = wanted;
        record = buf_bytes(&packed);
    }
    const struct source_record source = {.data = record, .partition_key = partition_key};
    return enter_with_key(e, stage, source, item);
}

static enum status keep_error(struct bundle *bundle, struct bytes line, const struct item *item)
{
    struct group *group = bundle_group(bundle, FAILED_PROCESSING, NULL, 0, item->arrival_ms);
    return group == NULL ? STATUS_NO_MEMORY
                         : bundle_add(bundle, group, line, (struct bytes){0}, item);
}

static enum status enter_error(const struct entering *e, struct bytes line, const struct item *item)
{
    AUTO(arena_release) struct arena arena = {0};
    struct failure failure;
    if (e->keeps_errors) {
        return e->takes_passed ? STATUS_OK : keep_error(e->transfer->bundle, line, item);
    }
    if (!failure_read(line, &arena, &failure)) {
        return STATUS_NO_MEMORY; /* it is a line of our own, or has been read before */
    }
    if (e->from->partition_keys != NULL) {
        failure.partition_key = e->from->partition_keys[item->index];
    }
    struct item restored = *item;
    restored.writer = 0;
    enum status status = origin_restore(failure.origin, e->transfer->bundle, &restored);
    return status == STATUS_OK ? enter(e, stage_of(e->from->spec, failure.code), failure.record,
                                       failure.partition_key, &restored)
                               : status;
}

static enum status enter_source(const struct entering *e, struct bytes record,
                                const struct item *item)
{
    struct bundle *bundle = e->transfer->bundle;
    if (e->takes_passed || !e->transfer->plan->spec.backup_all) {
        return STATUS_OK;
    }
    struct group *group = bundle_group(bundle, GROUP_SOURCE, NULL, 0, item->arrival_ms);
    return group == NULL ? STATUS_NO_MEMORY
                         : bundle_add(bundle, group, record,
                                      bytes_of(record.data + record.size, item->behind), item);
}

static enum status enter_group(const struct entering *e, size_t number)
{
    const struct group *group = &e->from->bundle->groups[number];
    const struct progress *progress = e->from->progress != NULL ? e->from->progress[number] : NULL;
    struct group_reader in = group_reader_at(group, 0);
    struct reader keys = reader_of(buf_bytes(&group->partition_keys));
    enum stage stage = stage_of(e->from->spec, group->error_type == NULL ? "" : "Lambda.");
    enum status status = STATUS_OK;
    for (size_t i = 0; i < e->from->records[number] && status == STATUS_OK; i++) {
        struct bytes record, key = reader_take(&keys, reader_u32(&keys));
        const struct item *item = group_next(&in, &record);
        if (progress != NULL && progress->receipt.states[i] == RECORD_DELIVERED) {
            continue;
        }
        status = group_is_in(group, WINDOW_SOURCE)   ? enter_source(e, record, item)
                 : group_is_in(group, WINDOW_ERRORS) ? enter_error(e, record, item)
                                                     : enter(e, stage, record, key, item);
    }
    return status;
}

static bool has_keys_of_function(const struct spec *spec)
{
    bool has = spec->routes;
    for (size_t i = 0; i < spec->key_count; i++) {
        has = has || spec->keys[i].path[0] == '\0';
    }
    return has;
}

static bool enter_all(struct entering *e)
{
    struct transfer *t = e->transfer;
    enum status status = STATUS_OK;
    size_t first = 0;
    *e->spec = t->plan->spec;
    e->spec->backup_all = false;
    t->keeps_data = e->takes_passed;
    if (e->takes_passed) {
        e->spec->split = SPEC_SPLIT_NONE;
        e->spec->function[0] = has_keys_of_function(e->spec) ? e->spec->function[0] : '\0';
    }
    for (size_t i = 0; i < e->from->count && status == STATUS_OK; i++) {
        e->table = spec_has_several_tables(e->from->spec) ? e->from->bundle->groups[i].values[0]
                                                          : bytes_of_string(e->from->spec->table);
        status = enter_group(e, i);
    }
    if (status != STATUS_OK && status != STATUS_CANCELLED) {
        (void)snprintf(t->trouble, sizeof(t->trouble), "%s", status_text(status));
    }
    if (status != STATUS_OK) {
        return false;
    }
    bool is_done = transfer_pass(t, e->spec, &first);
    t->keeps_data = false;
    for (size_t i = 0; i < t->bundle->count; i++) {
        struct group *group = &t->bundle->groups[i];
        if (group->error_type != NULL && strcmp(group->error_type, GROUP_PASSING) == 0) {
            group->records = group->data.size = group->partition_keys.size = 0;
        }
    }
    return is_done;
}

/* A change that has failed must not follow later changes of its key: those of an earlier part of the
 * window, or those that enter as another group. */
static bool would_reorder_changes(const struct transfer *t, const struct reentry *from)
{
    bool has_others = t->parcel.origin.part > 0;
    for (size_t i = 0; i < from->count; i++) {
        const struct group *group = &from->bundle->groups[i];
        has_others = has_others || (from->records[i] > 0 && !group_is_in(group, WINDOW_ERRORS) &&
                                    !group_is_in(group, WINDOW_SOURCE));
    }
    /* In a retry, the tables with keys refuse their records, and the others take theirs. */
    return has_others && t->second_try == NULL && spec_has_unique_keys(&t->plan->spec);
}

bool transfer_reenter(struct transfer *t, const struct reentry *from)
{
    CHECK(t->bundle->count == 0 && from->count <= from->bundle->count);
    AUTO(free_pointer) struct spec *spec = malloc(sizeof(*spec));
    struct entering e = {
        .transfer = t, .from = from, .spec = spec, .keeps_errors = would_reorder_changes(t, from)};
    const struct buf *schemas = &from->bundle->schemas, *origins = &from->bundle->origins;
    t->bundle->origins.size = 0;
    if (spec == NULL ||
        (origins->size > 0 &&
         buf_append(&t->bundle->origins, origins->data, origins->size) != STATUS_OK) ||
        (schemas->size > 0 && t->plan->spec.function[0] == '\0' &&
         buf_append(&t->bundle->schemas, schemas->data, schemas->size) != STATUS_OK)) {
        (void)snprintf(t->trouble, sizeof(t->trouble), "out of memory");
        return false;
    }
    if (!enter_all(&e)) {
        return false;
    }
    e.takes_passed = true;
    return from->spec->function[0] == '\0' || enter_all(&e);
}
