/* The API spells one configuration in many ways: "Input", "InputUpdate", "InputDescription", and in
 * version 2 within wrappers. All are reduced to one spelling before anything looks at them. */
#include "lib/analytics/configuration.h"

#include <inttypes.h>

#include "base/stream_name.h"
#include "lib/aws/api.h"

#define API_SHAPE(name) analytics_shape_##name
#define API_PACKAGE     "com.amazonaws.kinesisanalytics.v20150814"
#include "lib/aws/api_define.def"

#include "lib/analytics/configuration.def"

#define ENCRYPTION "ApplicationEncryptionConfiguration"

enum { MEMBERS_MAX = 64 };

const struct configuration_list configuration_lists[CONFIGURATION_LISTS] = {
    [LIST_INPUTS] = {"Inputs", "Input", "InputId"},
    [LIST_OUTPUTS] = {"Outputs", "Output", "OutputId"},
    [LIST_REFERENCES] = {"ReferenceDataSources", "ReferenceDataSource", "ReferenceId"},
    [LIST_LOGGING] = {"CloudWatchLoggingOptions", "CloudWatchLoggingOption",
                      "CloudWatchLoggingOptionId"},
};

static bool is_named(struct bytes name, const char *text)
{
    return bytes_equal(name, bytes_of_string(text));
}

static bool cut_suffix(struct bytes *name, const char *suffix)
{
    size_t size = strlen(suffix);
    bool has_it = name->size > size && memcmp(name->data + name->size - size, suffix, size) == 0;
    name->size -= has_it ? size : 0;
    return has_it;
}

static struct bytes plain_name(struct arena *arena, struct bytes name)
{
    if (cut_suffix(&name, "Updates") || cut_suffix(&name, "Descriptions")) {
        return arena_format(arena, "%.*ss", PRINT_BYTES(name));
    }
    if (!is_named(name, "ApplicationDescription") && !cut_suffix(&name, "Update")) {
        (void)cut_suffix(&name, "Description");
    }
    return is_named(name, "TextContent")            ? bytes_of_string("ApplicationCode")
           : is_named(name, "SqlRunConfigurations") ? bytes_of_string("InputConfigurations")
           : is_named(name, "Id")                   ? bytes_of_string("InputId")
                                                    : name;
}

static bool is_wrapper(struct bytes name)
{
    static const char *const wrappers[] = {"Application",
                                           "ApplicationCodeConfiguration",
                                           "ApplicationConfiguration",
                                           "ApplicationDetail",
                                           "CodeContent",
                                           "RunConfiguration",
                                           "SqlApplicationConfiguration"};
    for (size_t i = 0; i < sizeof(wrappers) / sizeof(wrappers[0]); i++) {
        if (is_named(name, wrappers[i])) {
            return true;
        }
    }
    return false;
}

static bool copy_items(struct arena *arena, const struct value *from, struct value *to)
{
    VALUE_FOR_EACH(item, from)
    {
        struct bytes name = plain_name(arena, item->name);
        bool is_copied = true;
        if (to->kind == VALUE_LIST) {
            struct value *copy = configuration_normalize(arena, item);
            value_append(to, name, copy);
            is_copied = copy != NULL;
        } else if (item->kind == VALUE_STRUCT && is_wrapper(name)) {
            is_copied = copy_items(arena, item, to);
        } else {
            is_copied = to->count < MEMBERS_MAX &&
                        value_put(to, name, configuration_normalize(arena, item)) != NULL;
        }
        if (!is_copied) {
            return false;
        }
    }
    return true;
}

struct value *configuration_normalize(struct arena *arena, const struct value *any)
{
    if (value_first(any) == NULL) {
        return value_copy(arena, any);
    }
    struct value *copy = value_new(arena, any->kind);
    return copy != NULL && copy_items(arena, any, copy) ? copy : NULL;
}

struct value *configuration_without(struct arena *arena, const struct value *list,
                                    const char *member, struct bytes key)
{
    struct value *rest = value_new(arena, VALUE_LIST);
    VALUE_FOR_EACH(item, list)
    {
        if (!bytes_equal(value_bytes(item, member), key)) {
            value_append(rest, item->name, value_copy(arena, item));
        }
    }
    return rest;
}

/* ---- updates ---- */

/* A part of a configuration that the caller may change. */
static struct value *editable(const struct value *part)
{
    return (struct value *)(uintptr_t)part;
}

static void merge(struct arena *arena, struct value *into, const struct value *update)
{
    VALUE_FOR_EACH(member, update)
    {
        const struct value *old = value_get_bytes(into, member->name);
        if (old != NULL && old->kind == VALUE_STRUCT && member->kind == VALUE_STRUCT &&
            !is_named(member->name, "RecordFormat")) {
            merge(arena, editable(old), member);
        } else if (into->count < MEMBERS_MAX) {
            (void)value_put(into, member->name, value_copy(arena, member));
        }
    }
}

static void update_item(struct arena *arena, struct value *item, const struct value *update)
{
    static const char *const alternatives[] = {"KinesisStreamsInput", "KinesisFirehoseInput",
                                               "KinesisStreamsOutput", "KinesisFirehoseOutput"};
    for (size_t i = 0; i < sizeof(alternatives) / sizeof(alternatives[0]); i++) {
        if (value_has(update, alternatives[i])) {
            value_remove(item, alternatives[i ^ 1]);
        }
    }
    merge(arena, item, update);
}

enum status configuration_update(struct arena *arena, struct value *configuration,
                                 const struct value *update, struct error *error)
{
    static const char *const members[] = {
        "ApplicationCode",   "CodeContentType",      "RuntimeEnvironment",
        "S3ContentLocation", "ServiceExecutionRole", "ZipFileContent",
        ENCRYPTION};
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
        value_add_copy(arena, configuration, members[i], value_get(update, members[i]));
    }
    for (size_t i = 0; i < CONFIGURATION_LISTS; i++) {
        const struct configuration_list *list = &configuration_lists[i];
        VALUE_FOR_EACH(change, value_get(update, list->name))
        {
            struct bytes id = value_bytes(change, list->id);
            const struct value *item = value_first(value_get(configuration, list->name));
            while (item != NULL && !bytes_equal(value_bytes(item, list->id), id)) {
                item = item->next;
            }
            if (item == NULL || id.size == 0) {
                return error_set(error, STATUS_NOT_FOUND, "The application has no %s '%.*s'.",
                                 list->id, PRINT_BYTES(id));
            }
            update_item(arena, editable(item), change);
        }
    }
    return STATUS_OK;
}

/* ---- validation ---- */

static const char *find_unsupported(const struct value *configuration)
{
    if (value_has(configuration, "RuntimeEnvironment") &&
        !value_is(configuration, "RuntimeEnvironment", "SQL-1_0")) {
        return "Only the RuntimeEnvironment SQL-1_0 is supported. Run Flink beside Weir, with its Kinesis connector.";
    }
    if (value_has(configuration, "S3ContentLocation") ||
        value_has(configuration, "ZipFileContent") ||
        value_is(configuration, "CodeContentType", "ZIPFILE")) {
        return "Code in S3 or in a ZIP file is not supported. Pass it as TextContent.";
    }
    if (value_has(configuration, ENCRYPTION)) {
        return ENCRYPTION
            " is not supported. An application's state is encrypted like its input, so use StartStreamEncryption on the input streams.";
    }
    VALUE_FOR_EACH(input, value_get(configuration, "Inputs"))
    {
        if (value_has(value_get(input, "InputProcessingConfiguration"), "InputLambdaProcessor")) {
            return TEXT_NO_PREPROCESSING;
        }
    }
    VALUE_FOR_EACH(output, value_get(configuration, "Outputs"))
    {
        if (value_has(output, "LambdaOutput")) {
            return "LambdaOutput is not supported. Use a KinesisStreamsOutput, and deliver that stream to the function with weirctl delivery create.";
        }
    }
    return NULL;
}

/* As AWS numbers them: the version that added the item, and its place among those of that version. */
static void assign_ids(struct arena *arena, struct value *configuration, int64_t version)
{
    for (size_t i = 0; i < CONFIGURATION_LISTS; i++) {
        const struct configuration_list *list = &configuration_lists[i];
        unsigned added = 0;
        VALUE_FOR_EACH(item, value_get(configuration, list->name))
        {
            if (item->kind == VALUE_STRUCT && (version == 1 || !value_has(item, list->id))) {
                value_add_format(arena, editable(item), list->id, "%" PRId64 ".%u", version,
                                 ++added);
            }
        }
    }
}

enum status configuration_commit(struct arena *arena, struct value **configuration,
                                 struct error *error)
{
    const char *unsupported = find_unsupported(*configuration);
    if (unsupported != NULL) {
        return error_set(error, STATUS_UNSUPPORTED, "%s", unsupported);
    }
    int64_t version = (int64_t)(uint32_t)value_int(*configuration, "ApplicationVersionId", 0) + 1;
    value_add_int(arena, *configuration, "ApplicationVersionId", version);
    assign_ids(arena, *configuration, version);
    const struct value *valid = NULL;
    struct api_error problem = {0};
    if (api_parse(&analytics_shape_Configuration, API_JSON, tree_text(arena, *configuration), arena,
                  &valid, &problem) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%.*s", PRINT_BYTES(problem.text));
    }
    *configuration = editable(valid);
    return STATUS_OK;
}

struct bytes configuration_stream(struct arena *arena, struct bytes arn)
{
    const uint8_t *slash = arn.size > 0 ? memchr(arn.data, '/', arn.size) : NULL;
    if (slash == NULL || memchr(arn.data, '\0', arn.size) != NULL) {
        return (struct bytes){0};
    }
    struct bytes head = bytes_of(arn.data, (size_t)(slash - arn.data));
    struct bytes name = bytes_of(slash + 1, arn.size - head.size - 1);
    const char *prefix = cut_suffix(&head, ":stream")           ? ""
                         : cut_suffix(&head, ":deliverystream") ? FIREHOSE_STREAM
                                                                : NULL;
    return prefix != NULL ? arena_format(arena, "%s%.*s", prefix, PRINT_BYTES(name))
                          : (struct bytes){0};
}
