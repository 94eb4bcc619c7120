#include "apps/cli/rejected/search.h"

#include <inttypes.h>
#include <string.h>

#include <weir/definitions.h>

#include "apps/analytics/definition/definition.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/split.h"
#include "lib/delivery/spec/spec.h"
#include "lib/flow/flow.h"
#include "lib/gzip/gzip.h"

void rejected_id_text(uint32_t store, uint64_t id, char out[REJECTED_ID_BYTES])
{
    (void)snprintf(out, REJECTED_ID_BYTES, "%u-%" PRIu64, store, id);
}

static const char *option_of(const struct rejected_search *search, const char *name)
{
    return args_given(&search->program->args, name, 0);
}

/* ---- the stores ---- */

static void take_ids(struct rejected_search *search, struct values *values)
{
    const char *text;
    while ((text = args_given(&search->program->args, "--id", search->id_count)) != NULL) {
        const char *dash = strchr(text, '-');
        char first[REJECTED_ID_BYTES];
        uint64_t store = 0, id = 0;
        struct error ignored;
        (void)snprintf(first, sizeof(first), "%.*s", (int)strcspn(text, "-"), text);
        values_require(
            values,
            dash != NULL && args_number(first, "", 1, UINT32_MAX, &store, &ignored) == STATUS_OK &&
                args_number(dash + 1, "", 0, INT64_MAX, &id, &ignored) == STATUS_OK,
            "--id must be as 'rejected list' prints it, such as 12-7, not '%.40s'", text);
        search->ids[search->id_count++] = (struct chosen_id){.store = (uint32_t)store, .id = id};
    }
}

static struct rejected_filter take_filter(struct values *values)
{
    static const char *const texts[] = {"--delivery", "--sql",   "--stream", "--queue",
                                        "--where",    "--match", "--code"};
    const char *delivery = values_text(values, "--delivery"), *sql = values_text(values, "--sql");
    const char *queue = values_text(values, "--queue");
    values_exclusive(values, "--delivery", "--sql");
    values_exclusive(values, "--stream", "--queue");
    /* An empty variable in a script must not choose every record. */
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        const char *text = values_text(values, texts[i]);
        values_require(values, text == NULL || text[strspn(text, " \t\r\n")] != '\0',
                       "%s must not be empty", texts[i]);
    }
    return (struct rejected_filter){.kind = delivery != NULL ? FLOW_KIND(DELIVERY)
                                            : sql != NULL    ? FLOW_KIND(SQL)
                                                             : FLOW_KIND(APP),
                                    .flow = delivery != NULL ? delivery : sql,
                                    .source =
                                        queue != NULL ? queue : values_text(values, "--stream"),
                                    .is_queue = queue != NULL};
}

static const char *definition_kind_of(Weir__Flow__Kind kind)
{
    return kind == FLOW_KIND(SQL) ? DEFINITION_KIND : SPEC_KIND;
}

static bool has_id_in(const struct rejected_search *search, uint32_t store)
{
    bool has = false;
    for (size_t i = 0; i < search->id_count; i++) {
        has = has || search->ids[i].store == store;
    }
    return has;
}

int rejected_search_open(struct rejected_search *search, struct program *program)
{
    struct values values = {.program = program};
    struct weir_error error;
    struct error bad;
    Weir__RejectedReply *reply = NULL;
    search->program = program;
    const struct rejected_filter filter = take_filter(&values);
    take_ids(search, &values);
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (pick_open(&search->pick, program, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    search->pick.leaves_problems = true;
    if (option_of(search, "--raw") == NULL) {
        search->pick.decoding = DECODE_AS_ASKED;
        search->pick.decoder.decodes_keys = true;
    }
    if (rejected_list(program->client, &filter, program->timeout_ms, &search->arena, &reply,
                      &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    /* A store outlives its flow, but without either the name is a mistake. */
    const struct weir_define_options get = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = definition_kind_of(filter.kind), .name = filter.flow}};
    if (reply->n_stores == 0 && filter.flow != NULL &&
        weir_define(program->client, &get, program->timeout_ms, NULL, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    search->stores = reply->stores;
    for (size_t i = 0; i < reply->n_stores; i++) {
        if (search->id_count == 0 || has_id_in(search, reply->stores[i]->id)) {
            search->stores[search->store_count++] = reply->stores[i];
        }
    }
    return EXIT_CODE_OK;
}

void rejected_search_close(struct rejected_search *search)
{
    pick_close(&search->pick);
    buf_release(&search->unpacked);
    arena_release(&search->arena);
}

bool rejected_search_has_conditions(const struct rejected_search *search)
{
    return search->id_count > 0 || search->pick.key != NULL ||
           option_of(search, "--code") != NULL || !record_search_is_empty(&search->pick.search);
}

/* ---- their records ---- */

/* NULL: the flow has none, or the user may not describe it. */
static const char *registry_of(struct rejected_search *search, const Weir__RejectedStore *store)
{
    const struct weir_define_options get = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = definition_kind_of(store->kind), .name = store->flow}};
    struct weir_definitions *list = NULL;
    const struct node *body = NULL;
    const char *name = NULL;
    if (weir_define(search->program->client, &get, search->program->timeout_ms, &list, NULL) ==
            WEIR_OK &&
        node_parse(&search->arena,
                   bytes_of(list->definitions[0].body, list->definitions[0].body_size),
                   JSON_DEPTH_MAX, &body, &(struct error){0}) == STATUS_OK) {
        const struct node *member = node_get(body, "registry");
        if (member != NULL && member->text.size > 0) {
            name = (const char *)arena_copy(&search->arena, member->text).data;
        }
    }
    weir_definitions_free(list);
    return name;
}

/* Each flow's records are decoded with its own registry, unless --registry names another. */
static void choose_registry(struct rejected_search *search, const Weir__RejectedStore *store)
{
    struct decoder *decoder = &search->pick.decoder;
    if (option_of(search, "--registry") == NULL && search->pick.decoding != DECODE_NEVER) {
        const struct decoder fresh = {.client = decoder->client,
                                      .wait_ms = decoder->wait_ms,
                                      .registry_name = registry_of(search, store),
                                      .decodes_keys = decoder->decodes_keys};
        decoder_release(decoder);
        *decoder = fresh;
    }
}

struct store_walk {
    struct rejected_search *search;
    const Weir__RejectedStore *store;
    bool (*visit)(void *context, const struct found_record *found);
    void *context;
    int code;
};

static bool take_if_named(struct rejected_search *search, uint32_t store, uint64_t id)
{
    bool is_named = search->id_count == 0;
    for (size_t i = 0; i < search->id_count; i++) {
        if (search->ids[i].store == store && search->ids[i].id == id) {
            is_named = search->ids[i].is_found = true;
        }
    }
    return is_named;
}

/* Shows what is in gzip, as conditions see it. */
static void unpack(struct rejected_search *search, struct weir_read_record *record)
{
    const struct bytes data = bytes_of(record->data, record->data_size);
    if (gzip_is_packed(data) &&
        gzip_unpack(data, UNPACKED_BYTES_MAX, &search->unpacked) == STATUS_OK) {
        record->data = search->unpacked.data;
        record->data_size = search->unpacked.size;
    }
}

static bool is_json(struct bytes data)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader reader = {.at = data.data,
                                 .end = data.data + data.size,
                                 .arena = &arena,
                                 .depth_max = JSON_DEPTH_MAX};
    return data.size > 0 && (json_peek(&reader) == '{' || json_peek(&reader) == '[') &&
           json_skip(&reader) == STATUS_OK;
}

/* Records are often rejected just because they cannot be read, so these may be the wanted ones. */
static void note_if_unjudged(struct rejected_search *search, struct shown_record *shown)
{
    if (shown->problem != NULL) {
        if (search->undecoded++ == 0) {
            (void)snprintf(search->first_problem, sizeof(search->first_problem), "%s",
                           shown->problem);
        }
        search->may_decode_later |= shown->may_decode_later;
    } else if (search->pick.search.condition.path.size > 0 && shown->stored != NULL) {
        unpack(search, &shown->readable);
        search->not_json += !is_json(bytes_of(shown->readable.data, shown->readable.data_size));
    }
}

static bool see_record(void *context, uint64_t id, const Weir__RejectedRecord *record)
{
    struct store_walk *walk = context;
    struct rejected_search *search = walk->search;
    const char *code = option_of(search, "--code");
    if (!take_if_named(search, walk->store->id, id) ||
        (code != NULL && strcmp(code, record->code) != 0)) {
        return true;
    }
    const struct weir_read_record stored = rejected_as_record(record);
    const struct weir_record_details details = rejected_details(record);
    struct found_record found = {.store = walk->store, .id = id, .record = record};
    if (!pick_wants(search->program, &search->pick, &stored,
                    record->message == NULL ? &details : NULL, &found.shown, &walk->code)) {
        note_if_unjudged(search, &found.shown);
        return walk->code == EXIT_CODE_OK;
    }
    if (option_of(search, "--raw") == NULL) {
        unpack(search, &found.shown.readable);
    }
    return walk->visit(walk->context, &found);
}

int rejected_search_store(struct rejected_search *search, const Weir__RejectedStore *store,
                          bool (*visit)(void *context, const struct found_record *found),
                          void *context)
{
    struct program *program = search->program;
    struct store_walk walk = {search, store, visit, context, EXIT_CODE_OK};
    uint64_t missing = 0;
    const struct rejected_reading reading = {
        .store = store->id, .visit = see_record, .context = &walk, .missing = &missing};
    struct weir_error error;
    if (store->open == 0) {
        return EXIT_CODE_OK;
    }
    choose_registry(search, store);
    if (rejected_read(program->client, &reading, program->timeout_ms, &error) != WEIR_OK) {
        return program_fail(program, error.status, "the rejected records of %s %s: %s",
                            flow_kind_name(store->kind), store->flow, error.text);
    }
    if (missing > 0) {
        (void)program_fail(program, WEIR_EXPIRED,
                           "%s %s has rejected %" PRIu64 " that " REJECTED_ARE_GONE,
                           flow_kind_name(store->kind), store->flow, missing);
    }
    return walk.code;
}

int rejected_search_finish(const struct rejected_search *search)
{
    const struct program *program = search->program;
    int code = EXIT_CODE_OK;
    if (search->not_json > 0) {
        (void)program_fail(program, WEIR_INVALID,
                           "--where may miss %" PRIu64
                           " record%s not JSON: search the text with --match",
                           search->not_json, search->not_json == 1 ? " that is" : "s that are");
    }
    if (search->undecoded > 0) {
        int failed = program_fail(program, WEIR_UNAVAILABLE,
                                  "%" PRIu64 " record%s compared only as stored; in the first, %s",
                                  search->undecoded, search->undecoded == 1 ? " was" : "s were",
                                  search->first_problem);
        code = search->may_decode_later ? failed : code;
    }
    for (size_t i = 0; i < search->id_count; i++) {
        if (!search->ids[i].is_found) {
            char id[REJECTED_ID_BYTES];
            rejected_id_text(search->ids[i].store, search->ids[i].id, id);
            code = program_fail(
                program, WEIR_NOT_FOUND,
                "there is no rejected record %s; one that is rejected again gets a new ID", id);
        }
    }
    return code;
}
