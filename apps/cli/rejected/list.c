/* weir rejected list. */
#include <inttypes.h>

#include "apps/cli/common/values.h"
#include "apps/cli/data/worker.h"
#include "apps/cli/rejected/search.h"
#include "base/cleanup.h"
#include "lib/flow/flow.h"
#include "lib/record/details.h"

struct listing {
    struct program *program;
    uint64_t printed, wanted;
    int code;
};

static void write_message(const struct found_record *found, struct json *json)
{
    const Weir__RejectedMessage *message = found->record->message;
    json_string(json, "queue", found->store->source);
    json_string(json, "message_id", message->id);
    if (message->group[0] != '\0') {
        json_string(json, "group", message->group);
    }
    json_number(json, "arrival_ms", found->record->arrival_ms);
    json_object_begin(json, "attributes");
    for (size_t i = 0; i < message->n_attributes; i++) {
        const Weir__RejectedMessage__Attribute *attribute = message->attributes[i];
        json_key(json, bytes_of_string(attribute->name));
        json_object_begin(json, NULL);
        json_string(json, "type", attribute->type);
        print_text_or_base64(json, "value", bytes_of(attribute->value.data, attribute->value.len));
        json_object_end(json);
    }
    json_object_end(json);
    print_text_or_base64(json, "data",
                         bytes_of(found->shown.readable.data, found->shown.readable.data_size));
}

static int print_as_json(const struct program *program, const struct found_record *found,
                         const char *id, const char *shard)
{
    const Weir__RejectedRecord *record = found->record;
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_string(&json, "id", id);
    json_string(&json, "kind", flow_kind_name(found->store->kind));
    json_string(&json, "flow", found->store->flow);
    if (record->input[0] != '\0') {
        json_string(&json, "input", record->input);
    }
    json_string(&json, "code", record->code);
    json_text(&json, "reason", bytes_of_string(record->reason));
    json_number(&json, "rejected_ms", record->rejected_ms);
    if (record->message != NULL) {
        write_message(found, &json);
    } else {
        json_number(&json, "offset", record->offset);
        print_record_members(&json, found->store->source, shard, &found->shown.readable);
    }
    if (record->details != NULL) {
        details_write(found->shown.details, &json);
    }
    if (found->shown.problem != NULL) {
        json_string(&json, "decoding_problem", found->shown.problem);
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* The text may have zero bytes, at which printf() would stop. */
static bool print_field(const char *name, const void *data, size_t size)
{
    AUTO(buf_release) struct buf line = {0};
    (void)printf("  %-9s ", name);
    return print_append(&line, bytes_of(data, size), PRINT_ONE_LINE) == STATUS_OK &&
           buf_append(&line, "\n", 1) == STATUS_OK && print_data(buf_bytes(&line));
}

static int print_as_text(const struct program *program, const struct found_record *found,
                         const char *id, const char *shard)
{
    const Weir__RejectedRecord *record = found->record;
    const struct weir_read_record *readable = &found->shown.readable;
    char rejected[TEXT_TIME_BYTES], arrived[TEXT_TIME_BYTES];
    text_time(record->rejected_ms, rejected);
    text_time(record->arrival_ms, arrived);
    (void)printf("%s: rejected by %s %s at %s\n", id, flow_kind_name(found->store->kind),
                 found->store->flow, rejected);
    (void)printf("  reason    %s: %s\n", record->code, record->reason);
    if (record->message != NULL) {
        (void)printf("  position  queue %s, message %s", found->store->source, record->message->id);
    } else {
        (void)printf("  position  stream %s, %s, offset %" PRIu64, found->store->source, shard,
                     record->offset);
    }
    if (record->is_aggregated) {
        (void)printf(", user record %u", record->sub_sequence);
    }
    (void)printf(", arrived at %s\n", arrived);
    if (found->shown.problem != NULL) {
        (void)printf("  note      %s\n", found->shown.problem);
    }
    bool is_printed =
        (readable->key_size == 0 || print_field("key", readable->key, readable->key_size)) &&
        print_field("data", readable->data, readable->data_size);
    return is_printed || program_reader_is_gone()
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_IO, "standard output cannot be written");
}

static bool goes_on(const struct listing *listing)
{
    return listing->code == EXIT_CODE_OK && listing->printed < listing->wanted &&
           !program_reader_is_gone();
}

static bool print_found(void *context, const struct found_record *found)
{
    struct listing *listing = context;
    char id[REJECTED_ID_BYTES], shard[WEIR_SHARD_ID_BYTES];
    rejected_id_text(found->store->id, found->id, id);
    weir_shard_id(found->record->shard, shard);
    listing->code = (listing->program->json ? print_as_json : print_as_text)(listing->program,
                                                                             found, id, shard);
    listing->printed++;
    return goes_on(listing);
}

/* The wanted record may have been among them. */
static void say_what_was_lost(const struct program *program, const Weir__RejectedStore *store)
{
    char time[TEXT_TIME_BYTES];
    if (store->lost > 0) {
        text_time(store->lost_ms, time);
        (void)program_fail(program, WEIR_EXPIRED,
                           "%s %s has lost %" PRIu64
                           " rejected records, which expired or made room, the last at %s",
                           flow_kind_name(store->kind), store->flow, store->lost, time);
    }
}

int run_rejected_list(struct program *program, const char *const *words)
{
    (void)words;
    AUTO(rejected_search_close) struct rejected_search search = {0};
    struct values values = {.program = program};
    struct listing listing = {
        .program = program, .wanted = values_number(&values, "--count", 1, UINT64_MAX, UINT64_MAX)};
    uint64_t open = 0;
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? rejected_search_open(&search, program) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    /* A flow that cannot be read does not hide the others. */
    for (size_t i = 0; i < search.store_count; i++) {
        const Weir__RejectedStore *store = search.stores[i];
        int read = goes_on(&listing) ? rejected_search_store(&search, store, print_found, &listing)
                                     : EXIT_CODE_OK;
        code = code != EXIT_CODE_OK ? code : read;
        open += store->open;
        say_what_was_lost(program, store);
    }
    (void)fflush(stdout);
    code = code != EXIT_CODE_OK ? code : listing.code;
    code = code == EXIT_CODE_OK && goes_on(&listing) ? rejected_search_finish(&search) : code;
    if (!program->quiet && !program->json) {
        (void)fprintf(stderr, "%" PRIu64 " of %" PRIu64 " rejected records\n", listing.printed,
                      open);
    }
    return code;
}
