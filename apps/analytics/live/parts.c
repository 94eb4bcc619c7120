/* A record's key, headers, create time and offset on their way to the plan, and the schemas that its key and
 * value name. A record is put only once its schemas are here, so the plan never waits, and an outage of the
 * registry cannot change a row. */
#include <stdio.h>
#include <weir/details.h>

#include "apps/analytics/live/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/split.h"
#include "lib/delivery/spec/target.h"
#include "lib/flow/flow.h"
#include "lib/record/details.h"
#include "lib/record/scalar.h"

/* ---- schemas ---- */

static bool names_schema(const struct known_schema *known, const struct framing *framing)
{
    return known->is_known && schema_id_equal(&known->id, &framing->id);
}

static const struct serde_schema *find_known_schema(void *context, const struct framing *framing,
                                                    struct error *why)
{
    const struct live_schemas *schemas = context;
    const struct known_schema *known =
        names_schema(&schemas->value, framing) ? &schemas->value : &schemas->key;
    if (!names_schema(known, framing)) {
        (void)error_set(why, STATUS_INVALID, "its schema was not fetched");
        return NULL;
    }
    if (!known->schema) {
        (void)error_set(why, STATUS_INVALID, "Weir %s", known->error.text);
    }
    return known->schema;
}

/* False: the record must wait. */
static bool fetch_schema(struct live_schemas *schemas, struct known_schema *known,
                         const struct framing *framing)
{
    if (names_schema(known, framing)) {
        return true;
    }
    known->schema = NULL;
    enum status status =
        registry_find(schemas->registry, framing, 0, &known->schema, &known->error);
    known->id = framing->id;
    known->is_known = !registry_must_wait(status);
    schemas->is_waiting = !known->is_known;
    if (status == STATUS_UNAVAILABLE) {
        (void)snprintf(schemas->trouble, sizeof(schemas->trouble), "%.255s", known->error.text);
    }
    return known->is_known;
}

static void note_unmatched_column(struct live *live, size_t input, const struct schema_id *id,
                                  const struct serde_gap *gap)
{
    static const char *const causes[] = {
        [SERDE_GAP_UNKNOWN] = "no known version has it",
        [SERDE_GAP_DROPPED] = "the field was removed, or renamed without an alias or its number",
        [SERDE_GAP_NO_DEFAULT] = "a later version adds it without a default"};
    struct live_schemas *s = &live->schemas;
    const struct plan *plan = live->options->plan;
    const struct bytes name = plan->streams[plan->inputs[input].stream].name;
    char number[UUID_TEXT_BYTES];
    if (s->has_unmatched) {
        return;
    }
    schema_id_write(id, number);
    (void)snprintf(s->unmatched, sizeof(s->unmatched),
                   FLOW_SQL_UNMATCHED "\"%.60s\" of \"%.*s\" has no field in schema %s: %s",
                   gap->path, (int)(name.size < 40 ? name.size : 40), (const char *)name.data,
                   number, causes[gap->kind]);
    s->has_unmatched = true;
    s->unmatched_until_ms = clock_steady_ms() + MS_HOUR;
    s->awaited_input = gap->kind == SERDE_GAP_UNKNOWN ? input + 1 : 0;
    s->awaited_after = s->history.newest;
    s->awaited_by = *id;
}

/* A record's key and value. One without a schema has no `known`. */
struct framed_parts {
    struct framing framing[FRAMING_KEY + 1];
    const struct known_schema *known[FRAMING_KEY + 1];
};

/* An application may be started before its producers add a field, or send the type of record that has it. That
 * is no trouble once they have. */
static void resolve_part(struct live *live, size_t input, const struct framed_parts *parts,
                         enum framing_part part, const struct serde_gap **out_gap)
{
    struct live_schemas *s = &live->schemas;
    const struct known_schema *known = parts->known[part];
    const struct serde_gap *gap = record_resolve(
        s->resolvers[input], part, known ? known->schema : NULL, &parts->framing[part]);
    *out_gap = gap && gap->kind < SERDE_GAP_UNREAD ? gap : NULL;
    if (s->awaited_input == input + 1 && !*out_gap && part == FRAMING_VALUE &&
        record_has_row(s->resolvers[input]) &&
        (s->history.newest > s->awaited_after ||
         schema_id_equal(&s->awaited_by, &parts->framing[part].id))) {
        s->unmatched[0] = '\0';
        s->has_unmatched = false;
        s->awaited_input = 0;
    }
}

/* What a schema teaches is stored before its record is read, so that a later run gives the same rows.
 * False: the record must wait. */
static bool resolve_parts(struct live *live, size_t input, const struct framed_parts *parts)
{
    struct live_schemas *s = &live->schemas;
    const struct serde_gap *gaps[FRAMING_KEY + 1];
    uint64_t changes;
    do {
        struct error why;
        if (s->store.client && history_sync(&s->store, &s->history, &why) != STATUS_OK) {
            (void)snprintf(s->trouble, sizeof(s->trouble), "%.255s", why.text);
            s->is_waiting = true;
            return false;
        }
        changes = s->history.changes;
        resolve_part(live, input, parts, FRAMING_VALUE, &gaps[FRAMING_VALUE]);
        resolve_part(live, input, parts, FRAMING_KEY, &gaps[FRAMING_KEY]);
    } while (changes != s->history.changes);
    const enum framing_part part = gaps[FRAMING_VALUE] ? FRAMING_VALUE : FRAMING_KEY;
    if (gaps[part]) {
        note_unmatched_column(live, input, &parts->framing[part].id, gaps[part]);
    }
    return true;
}

bool parts_open(struct live *live)
{
    const struct live_options *options = live->options;
    if (options->plan->registry.place.line == 0 || live->stage == STAGE_COMPUTE) {
        return true;
    }
    if (!options->registry || options->registry[0] == '\0') {
        return live_fail(live, WEIR_INVALID,
                         "its definition names no schema registry: run weirctl sql update");
    }
    live->schemas.registry = registry_open(options->client, options->registry);
    live->schemas.finder = (struct schema_finder){find_known_schema, &live->schemas};
    live->schemas.store = options->history;
    bool is_good =
        live->schemas.registry &&
        serde_history_merge(&live->schemas.history, options->schemas) != STATUS_NO_MEMORY;
    for (size_t i = 0;
         is_good && parts_are_resolved(options->plan) && i < options->plan->input_count; i++) {
        const struct plan_input *input = &options->plan->inputs[i];
        live->schemas.resolvers[i] =
            record_resolver_new(input->reader, &live->schemas.history, input->source, false);
        is_good = live->schemas.resolvers[i] != NULL;
    }
    return is_good || live_fail(live, WEIR_NO_MEMORY, "out of memory");
}

void parts_close(struct live *live)
{
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        record_resolver_free(live->schemas.resolvers[i]);
    }
    serde_history_release(&live->schemas.history);
    registry_close(live->schemas.registry);
}

void parts_begin_round(struct live *live)
{
    struct live_schemas *schemas = &live->schemas;
    if (!schemas->is_waiting) {
        schemas->trouble[0] = '\0';
    }
    if (schemas->unmatched[0] != '\0' && clock_steady_ms() >= schemas->unmatched_until_ms) {
        schemas->unmatched[0] = '\0';
    }
    schemas->has_unmatched = false;
    schemas->is_waiting = schemas->key.is_known = schemas->value.is_known = false;
}

/* ---- records ---- */

bool parts_of_record(struct live *live, size_t input_number, const struct weir_read_record *record,
                     const struct weir_record_details *details, struct record_parts *room,
                     const struct record_parts **out)
{
    const struct plan *plan = live->options->plan;
    const struct plan_input *input = &plan->inputs[input_number];
    struct live_schemas *schemas = &live->schemas;
    *out = NULL;
    if (!plan_input_needs_parts(plan, input_number)) {
        return true;
    }
    if (!details) {
        return live_fail(live, WEIR_UNAVAILABLE, "a broker gave no key, headers or create time");
    }
    *room = (struct record_parts){.key = bytes_of(details->key, details->key_size),
                                  .headers = bytes_of(details->headers, details->headers_size),
                                  .created_ms = details->created_ms >= 0
                                                    ? details->created_ms
                                                    : (int64_t)record->position.arrival_ms,
                                  .partition = details->partition,
                                  .offset = details->offset,
                                  .is_tombstone = details->is_tombstone,
                                  .schemas = schemas->registry ? &schemas->finder : NULL,
                                  .resolver = schemas->resolvers[input_number]};
    *out = room;
    struct bytes data = bytes_of(record->data, record->data_size);
    struct framed_parts parts; /* not zeroed: this is done for each record */
    bool has_value = schemas->registry && input->format.has_schema &&
                     details_framing(details, data, FRAMING_VALUE, &parts.framing[FRAMING_VALUE]);
    bool has_key = schemas->registry && record_needs_key_schema(input->reader, data) &&
                   details_framing(details, room->key, FRAMING_KEY, &parts.framing[FRAMING_KEY]);
    parts.known[FRAMING_VALUE] = has_value ? &schemas->value : NULL;
    parts.known[FRAMING_KEY] = has_key ? &schemas->key : NULL;
    return (!has_value || fetch_schema(schemas, &schemas->value, &parts.framing[FRAMING_VALUE])) &&
           (!has_key || fetch_schema(schemas, &schemas->key, &parts.framing[FRAMING_KEY])) &&
           (!room->resolver || resolve_parts(live, input_number, &parts));
}

/* ---- which registry ---- */

static struct bytes without_last_slash(struct bytes url)
{
    return bytes_of(url.data, url.size - (url.size > 0 && url.data[url.size - 1] == '/'));
}

/* Kafka's serializers take several URLs between commas, and so does a target. One in common will do. */
static bool selects_url(struct bytes urls, const char *of_target)
{
    bool selects = urls.size == 0;
    while (!selects && urls.size > 0) {
        struct bytes url = without_last_slash(scalar_trimmed(bytes_split(&urls, ',')));
        for (struct bytes own = bytes_of_string(of_target); !selects && own.size > 0;) {
            selects = is_same_in_any_case(
                url, without_last_slash(scalar_trimmed(bytes_split(&own, ','))));
        }
    }
    return selects;
}

static enum weir_status refuse_choice(const struct registry_choice *choice, size_t count,
                                      struct weir_error *error)
{
    if (count > 1) {
        return call_fail(error, WEIR_INVALID,
                         "there are several schema registries: name one with 'registry' = 'NAME'");
    }
    if (choice->name.size > 0) {
        (void)snprintf(error->text, sizeof(error->text), "there is no schema registry named %.*s",
                       NAME_ARGUMENTS(choice->name));
    } else if (choice->url.size > 0) {
        (void)snprintf(
            error->text, sizeof(error->text),
            "no target that you may see has the URL %.*s: define one with weirctl delivery target create NAME --registry URL",
            (int)(choice->url.size < 100 ? choice->url.size : 100), (const char *)choice->url.data);
    } else {
        (void)snprintf(
            error->text, sizeof(error->text),
            "you see no schema registry: define one with weirctl delivery target create NAME --registry URL");
    }
    return error->status = WEIR_INVALID;
}

enum weir_status live_choose_registry(struct weir_client *client, uint32_t timeout_ms,
                                      const struct registry_choice *choice,
                                      char out[REGISTRY_NAME_BYTES], struct weir_error *error)
{
    bool is_named = choice->name.size > 0;
    (void)snprintf(out, REGISTRY_NAME_BYTES, "%.*s", (int)choice->name.size,
                   is_named ? (const char *)choice->name.data : "");
    const struct weir_define_options options = {
        .what = is_named ? WEIR_DEFINE_GET : WEIR_DEFINE_LIST,
        .definition = {.kind = TARGET_KIND, .name = is_named ? out : NULL},
        .bodies = true};
    AUTO(free_pointer) struct target *target = malloc(sizeof(*target));
    struct weir_definitions *list = NULL;
    size_t count = 0;
    enum weir_status status =
        target ? weir_define(client, &options, timeout_ms, &list, error) : call_lacks_memory(error);
    if (status == WEIR_DENIED && is_named) { /* one may use a target without describing it */
        return call_fail(error, WEIR_OK, "");
    }
    if (status != WEIR_OK && status != WEIR_NOT_FOUND && status != WEIR_DENIED) {
        return status;
    }
    for (size_t i = 0; list && i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        if (target_parse(bytes_of(row->body, row->body_size), target, NULL) == STATUS_OK &&
            target_traits(target)->has_schemas &&
            (is_named || selects_url(choice->url, target->url))) {
            (void)snprintf(out, REGISTRY_NAME_BYTES, "%s", row->name);
            count++;
        }
    }
    weir_definitions_free(list);
    if (count != 1) {
        out[0] = '\0';
        return refuse_choice(choice, count, error);
    }
    return WEIR_OK;
}
