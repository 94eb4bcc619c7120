/* From a command line to a definition, by the rows of lib/delivery/spec/options.def. It asks no
 * cluster and prints nothing. */
#include <stdio.h>
#include <string.h>

#include <weir/queue.h>

#include "apps/cli/common/place.h"
#include "apps/cli/delivery/delivery.h"
#include "base/split.h"
#include "lib/delivery/filter/filter.h"
#include "lib/record/time_pattern.h"
#include "lib/topics/filter.h"

enum { MESSAGE_WINDOW_RECORDS = 1000 }; /* each request looks through its window */

static const struct spec_option *option_named(const char *name)
{
    return spec_option_find(bytes_of_string(name));
}

/* "true" for a flag. NULL: it is not given. */
static const char *given_value(const struct program *program, const struct spec_option *option)
{
    char name[COMMAND_OPTION_BYTES];
    (void)snprintf(name, sizeof(name), "--%s", option->row.name);
    const char *text = args_given(&program->args, name, 0);
    return text != NULL && option->row.type == SETTING_FLAG ? "true" : text;
}

static bool is_in_unset(const struct program *program, const struct spec_option *option)
{
    const char *list = args_given(&program->args, "--unset", 0);
    for (struct bytes rest = bytes_of_string(list == NULL ? "" : list); rest.size > 0;) {
        if (bytes_are(bytes_split(&rest, ','), option->row.name)) {
            return true;
        }
    }
    return option == option_named("details") &&
           args_given(&program->args, "--no-details", 0) != NULL;
}

bool delivery_changes_option(const struct program *program, const char *name)
{
    const struct spec_option *option = option_named(name);
    return given_value(program, option) != NULL || is_in_unset(program, option);
}

enum status delivery_take_from(const struct program *program, struct spec *out, struct error *error)
{
    struct read_place place;
    enum status status = place_read(program->from, program->from_what, &place, error);
    if (status != STATUS_OK || place.sequence_number != NULL) {
        return status != STATUS_OK ? status
                                   : error_set(error, STATUS_INVALID,
                                               "--from must be trim-horizon, latest or a time");
    }
    out->from = place.from == WEIR_LATEST         ? SPEC_LATEST
                : place.from == WEIR_AT_TIMESTAMP ? SPEC_AT_TIMESTAMP
                                                  : SPEC_TRIM_HORIZON;
    out->from_ms = place.timestamp_ms;
    return STATUS_OK;
}

static enum status tidy_filter(struct spec *spec, struct error *error)
{
    struct filter *filter = NULL;
    struct error why = {0};
    if (spec_compile_filter(spec, &filter, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "--filter: %s", why.text);
    }
    if (filter == NULL) { /* as for {} */
        spec->filter[0] = '\0';
    }
    filter_free(filter);
    return STATUS_OK;
}

enum status delivery_take_option(const struct program *program, const char *name, struct spec *spec,
                                 struct error *error)
{
    const struct spec_option *option = option_named(name);
    const char *text = given_value(program, option);
    if (text == NULL) {
        return STATUS_OK;
    }
    enum status status = strcmp(name, "from") == 0 ? delivery_take_from(program, spec, error)
                                                   : spec_option_set(option, text, spec, error);
    return status == STATUS_OK && strcmp(name, "filter") == 0 ? tidy_filter(spec, error) : status;
}

enum status delivery_take_input_format(const struct program *program, enum input_format *out,
                                       struct error *error)
{
    static struct spec spec; /* too large for the stack */
    spec.input = *out;
    enum status status = delivery_take_option(program, "input-format", &spec, error);
    *out = spec.input;
    return status;
}

static enum status check_unset(const struct program *program, struct error *error)
{
    const char *list = args_given(&program->args, "--unset", 0);
    for (struct bytes rest = bytes_of_string(list == NULL ? "" : list); rest.size > 0;) {
        struct bytes name = bytes_split(&rest, ',');
        const struct spec_option *option = spec_option_find(name);
        const char *wrong = option == NULL ? "is not an option of deliveries"
                            : given_value(program, option) != NULL ? "is both given and unset"
                            : option == option_named("from") ? "is changed by 'delivery rewind'"
                                                             : NULL;
        if (wrong != NULL) {
            return error_set(error, STATUS_INVALID, "--unset: '%.*s' %s",
                             (int)(name.size < 60 ? name.size : 60), (const char *)name.data,
                             wrong);
        }
    }
    return STATUS_OK;
}

enum status delivery_read_options(const struct program *program, bool is_new, struct spec *spec,
                                  struct error *error)
{
    bool had_columns = spec->columns[0] != '\0', had_stream = spec->into[0] != '\0';
    if (is_new && args_given(&program->args, "--invoke", 0) != NULL) {
        spec->invokes = true;
        spec->from_queue = args_given(&program->args, "--queue", 0) != NULL;
    }
    enum status status = check_unset(program, error);
    for (size_t i = 0; i < SPEC_OPTION_COUNT && status == STATUS_OK; i++) {
        status = delivery_take_option(program, spec_options[i].row.name, spec, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (!had_columns && spec->columns[0] != '\0' && program->compression == NULL &&
        spec->format != FORMAT_GZIP && spec->format != FORMAT_ZSTD) {
        spec_option_reset(option_named("compression"), TARGET_TYPES, spec);
    }
    const char *why = spec->time_formats[0] != '\0' ? time_format_check(spec->time_formats) : NULL;
    if (why != NULL) {
        return error_set(error, STATUS_INVALID, "--time-format: %s", why);
    }
    const char *wrong =
        spec->source[0] == '\0'   ? "a delivery needs a stream as its source"
        : spec->target[0] == '\0' ? "a delivery needs a target"
        : !is_new && !had_stream && spec->into[0] != '\0' /* waiting records lack their keys */
            ? "an update cannot turn a delivery to another cluster: create a new delivery"
            : strstr(spec->registry, "://") != NULL
                  ? "--registry takes the name of a target, which weirctl delivery target create NAME --registry URL makes"
              : spec->from_queue && weir_queue_kind_of(spec->source) == WEIR_QUEUE_OVER_STREAM
                  ? "--queue must be a standard or FIFO queue; for a stream, use --stream"
              : spec->from_queue && spec->batch > SPEC_QUEUE_BATCH_MAX
                  ? "--batch must be from 1 to 1000 for a queue"
                  : NULL;
    return wrong == NULL ? STATUS_OK : error_set(error, STATUS_INVALID, "%s", wrong);
}

/* The mistakes for which there is better advice than "does not apply". NULL: none. */
static const char *misuse(const struct program *program, const struct spec *spec,
                          const struct target_traits *traits)
{
    if (traits->is_catalog && spec->key_count > 0 &&
        given_value(program, option_named("partition")) != NULL) {
        return "Iceberg tables are partitioned with --partition-by";
    }
    return spec->invokes && !traits->is_function
               ? "--invoke needs a target that was created with --function"
           : !spec->invokes && traits->is_function
               ? "a function cannot be the target: use --invoke, or --through to transform records"
               : NULL;
}

/* What the target needs. NULL: nothing is missing. */
static const char *missing_option(const struct program *program, const struct spec *spec,
                                  const struct target_traits *traits)
{
    if (traits->needs_table && spec->table[0] == '\0') {
        return traits->is_catalog ? "an Iceberg target needs --table NAMESPACE.TABLE"
                                  : "the target needs --index or --table";
    }
    if (traits->stages_in_backup && spec->backup[0] == '\0') {
        return "Redshift loads files: --backup must name the S3 target that stages them";
    }
    return args_given(&program->args, "--time-format", 0) != NULL && spec->columns[0] == '\0' &&
                   !traits->is_catalog
               ? "--time-format needs --columns"
               : NULL;
}

enum status delivery_fit_options(const struct program *program, bool is_new, enum target_type type,
                                 struct spec *spec, struct error *error)
{
    const struct target_traits *traits = target_types[type];
    const char *wrong = misuse(program, spec, traits);
    if (wrong != NULL || traits->has_schemas) {
        return wrong != NULL ? error_set(error, STATUS_INVALID, "%s", wrong)
                             : traits->check_spec(spec, error);
    }
    if (is_new && traits->messages != TARGET_NO_MESSAGES) {
        spec->as_messages = true;
        spec->records = MESSAGE_WINDOW_RECORDS;
    }
    const struct spec_option *const end = spec_options + SPEC_OPTION_COUNT;
    for (const struct spec_option *at = spec_options; at < end; at++) {
        bool is_left_out =
            is_new && at->row.type != SETTING_TEXT && given_value(program, at) == NULL;
        if (is_left_out || is_in_unset(program, at)) {
            spec_option_reset(at, type, spec);
        }
    }
    if (spec->error_prefix[0] == '\0') {
        spec_option_reset(option_named("error-prefix"), type, spec);
    }
    for (const struct spec_option *at = spec_options; at < end; at++) {
        /* An update may remove any option by giving its default. */
        if (given_value(program, at) != NULL &&
            (is_new || !spec_option_has_default(at, spec, type)) &&
            spec_option_check(at, spec, type, error) != STATUS_OK) {
            return STATUS_INVALID;
        }
    }
    wrong = missing_option(program, spec, traits);
    return wrong == NULL ? STATUS_OK : error_set(error, STATUS_INVALID, "%s", wrong);
}
