/* Deliveries. Those of Firehose's and Lambda's APIs belong to whoever has made them there. */
#include <string.h>

#include "apps/cli/delivery/delivery.h"
#include "apps/cli/setup/kinds.h"
#include "lib/delivery/spec/options.h"

/* Too large for the stack. */
static struct spec parsed_spec;
static char option_text[SPEC_OPTION_TEXT_BYTES];

/* NULL: `delivery create` has made it. */
static const char *other_maker(const struct weir_definition *row)
{
    if (spec_parse(bytes_of(row->body, row->body_size), &parsed_spec, &(struct error){0}) !=
        STATUS_OK) {
        return NULL;
    }
    return parsed_spec.has_api         ? "the Firehose API"
           : parsed_spec.has_mapping   ? "the Lambda API"
           : parsed_spec.until_ms != 0 ? "delivery repeat"
                                       : NULL;
}

static bool is_exported_delivery(struct setup *setup, const struct weir_definition *row)
{
    const char *maker = other_maker(row);
    if (maker != NULL && strncmp(row->name, setup->prefix, strlen(setup->prefix)) == 0) {
        (void)fprintf(stderr, "%s: note: delivery %s is left out, because %s has made it\n",
                      setup->program->name, row->name, maker);
    }
    return maker == NULL;
}

/* A plan lists those of other makers too, since --prune must leave them what they need. */
static enum weir_status list_deliveries(struct setup *setup, const struct setup_resource *parent,
                                        struct weir_error *error)
{
    const struct setup_list *list = &setup->found[SETUP_DELIVERIES];
    enum weir_status status =
        setup_list_definitions(setup, SETUP_DELIVERIES, SPEC_KIND,
                               setup->path == NULL ? is_exported_delivery : NULL, error);
    (void)parent;
    for (size_t i = 0; i < list->count; i++) {
        list->all[i]->is_kept = other_maker(list->all[i]->row) != NULL;
    }
    return status;
}

static void put_delivery(struct setup *setup, struct setup_resource *resource,
                         enum target_type type)
{
    for (const struct spec_option *at = spec_options; at < spec_options + SPEC_OPTION_COUNT; at++) {
        const char *name = at->row.name;
        const char *value =
            spec_option_text(at, &parsed_spec, type, option_text) ? option_text : NULL;
        if (value != NULL && strcmp(name, "filter") == 0) {
            value = setup_json(setup, bytes_of_string(value), NULL);
        }
        /* A time such as 1h stays as it was typed, and the command fills in a missing delay. */
        bool stays = resource->line != 0 &&
                     (strcmp(name, "from") == 0 ||
                      (strcmp(name, "retry-delay") == 0 && setup_get(resource, name) == NULL));
        if (!stays) {
            setup_put(setup, resource, name, value, NULL);
        }
    }
}

static void show_delivery(struct setup *setup, struct setup_resource *found)
{
    const struct weir_definition *row = found->row;
    enum target_type type = TARGET_TYPES;
    if (spec_parse(bytes_of(row->body, row->body_size), &parsed_spec, &(struct error){0}) !=
        STATUS_OK) {
        setup_fail(setup, found,
                   &(struct weir_error){WEIR_UNSUPPORTED, "a newer weirctl has written it"});
        return;
    }
    (void)setup_target_type(setup, parsed_spec.target, &type);
    put_delivery(setup, found, type);
    setup_put(setup, found, DELIVERY_INITIAL_COLUMNS,
              parsed_spec.infers_columns ? parsed_spec.columns : NULL, NULL);
}

static bool has_value(const struct setup_resource *delivery, const char *key, const char *value)
{
    return setup_get(delivery, key) != NULL && strcmp(setup_get(delivery, key), value) == 0;
}

/* The command would sample the stream. While that has no records, only SQL can state its columns. */
static void check_inference(struct setup *setup, struct setup_resource *wanted)
{
    const char *initial = setup_get(wanted, DELIVERY_INITIAL_COLUMNS);
    const struct setup_resource *stream =
        setup_find(&setup->wanted[SETUP_STREAMS], "", parsed_spec.source);
    bool infers = has_value(wanted, "columns", "auto"), is_written = false;
    for (size_t i = 0; infers && i < setup->wanted[SETUP_SQL].count; i++) {
        const char *code = setup_get(setup->wanted[SETUP_SQL].all[i], "code");
        is_written |= code == NULL || strcasestr(code, parsed_spec.source) != NULL;
    }
    if (initial != NULL && !infers) {
        setup_mistake(setup, wanted, DELIVERY_INITIAL_COLUMNS,
                      DELIVERY_INITIAL_COLUMNS " needs columns: auto");
    } else if (infers && initial == NULL && stream != NULL && stream->found == NULL &&
               !is_written) {
        setup_mistake(
            setup, wanted, "columns",
            "the new stream %s has no records from which to infer columns: add " DELIVERY_INITIAL_COLUMNS
            ": 'NAME TYPE, ...'",
            stream->name);
    }
    if (infers && setup_get(wanted, "input-format") == NULL &&
        has_value(wanted->found, "input-format", "json")) {
        setup_put(setup, wanted, "input-format", "json", NULL); /* the sample has needed it */
    }
}

static void give_initial_columns(struct setup *setup, const struct setup_resource *wanted,
                                 struct setup_step *step)
{
    setup_give(setup, step, DELIVERY_INITIAL_COLUMNS, setup_get(wanted, DELIVERY_INITIAL_COLUMNS));
}

static void check_delivery(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_step step = {0};
    struct program program;
    struct error why;
    enum target_type type = TARGET_TYPES;
    if (wanted->found != NULL && wanted->found->is_kept) {
        setup_mistake(setup, wanted, NULL, "%s has made a delivery of this name",
                      other_maker(wanted->found->row));
        return;
    }
    spec_init(&parsed_spec);
    give_initial_columns(setup, wanted, &step);
    if (!setup_parse_creation(setup, wanted, &step, &program)) {
        return;
    }
    enum status status = delivery_read_options(&program, true, &parsed_spec, &why);
    if (status == STATUS_OK && !setup_target_type(setup, parsed_spec.target, &type)) {
        /* Its target has reported a mistake, or is missing, which will be reported. */
        wanted->has_mistake =
            setup_find(&setup->wanted[SETUP_TARGETS], "", parsed_spec.target) != NULL;
        return;
    }
    bool needs_sample =
        has_value(wanted, "columns", "auto") && setup_get(wanted, DELIVERY_INITIAL_COLUMNS) == NULL;
    if (status == STATUS_OK) {
        status = (needs_sample ? delivery_fit_options
                               : delivery_complete_spec)(&program, true, type, &parsed_spec, &why);
    }
    if (status == STATUS_OK && target_types[type]->has_buckets && parsed_spec.bucket[0] == '\0') {
        status = error_set(&why, STATUS_INVALID,
                           "its --target is an object store, so it needs a bucket");
    }
    if (status != STATUS_OK) {
        setup_mistake(setup, wanted, NULL, "%s", why.text);
        return;
    }
    put_delivery(setup, wanted, type);
    check_inference(setup, wanted);
    if (wanted->found != NULL &&
        ((setup_get(wanted, "invoke") == NULL) != (setup_get(wanted->found, "invoke") == NULL) ||
         (setup_get(wanted, "queue") == NULL) != (setup_get(wanted->found, "queue") == NULL))) {
        setup_mistake(
            setup, wanted, NULL,
            "it cannot change between target and invoke, or stream and queue: give the new one another name");
    }
}

static void change_delivery(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_change *shown = wanted->changes,
                        reset = {.key = "compression", .member = "", .next = shown};
    const struct setup_change *source = setup_changed(wanted, "stream");
    if ((setup_changed(wanted, "columns") != NULL || setup_changed(wanted, "target") != NULL) &&
        setup_get(wanted, reset.key) == NULL && setup_changed(wanted, reset.key) == NULL) {
        wanted->changes = &reset; /* its default depends on them */
    }
    struct setup_step *step = setup_add_command(setup, wanted);
    wanted->changes = shown;
    give_initial_columns(setup, wanted, step);
    if (wanted->found != NULL && source != NULL) {
        wanted->loss =
            setup_format(setup, "the records of %s that it has not delivered", source->before);
        if (setup_get(wanted, "from") != NULL) {
            setup_option(setup, step, "from", setup_get(wanted, "from"));
        }
    }
}

const struct setup_kind setup_deliveries = {
    "deliveries",
    "delivery",
    "delivery create",
    "delivery update",
    "delivery delete",
    "its checkpoints",
    (const struct setup_key[]){{"stream", .refers = SETUP_STREAMS},
                               {"queue", .refers = SETUP_QUEUES},
                               {"target", .refers = SETUP_TARGETS},
                               {"invoke", .refers = SETUP_TARGETS},
                               {"through", .refers = SETUP_TARGETS},
                               {"backup", .refers = SETUP_TARGETS},
                               {"registry", .refers = SETUP_TARGETS},
                               {"from", .use = USE_AT_CREATION},
                               {"retry-delay", .use = USE_IF_GIVEN},
                               {DELIVERY_INITIAL_COLUMNS, .use = USE_AT_CREATION},
                               {"no-details", .shape = SHAPE_HIDDEN},
                               {0}},
    .list = list_deliveries,
    .show = show_delivery,
    .check_name = setup_check_name,
    .check = check_delivery,
    .change = change_delivery};
