/* Operations that change an application. */
#include "broker/gateway/analytics/call.h"
#include "lib/analytics/fence.h"

static void reject_error(struct analytics_call *call, enum status status, const struct error *error)
{
    gateway_reject_code(call->r, 400,
                        status == STATUS_NOT_FOUND ? "ResourceNotFoundException"
                                                   : "InvalidArgumentException",
                        "%s", error->text);
}

static void reject_in_use(struct analytics_call *call, const char *why)
{
    gateway_reject_code(call->r, 400, "ResourceInUseException", "Application %s %s.", call->name,
                        why);
}

/* ---- storing ---- */

static void on_store_reply(struct analytics_call *call)
{
    if (call->reply->n_definitions != 1) {
        gateway_reject_code(call->r, 400, "ConcurrentModificationException",
                            "Application %s was deleted meanwhile.", call->name);
        return;
    }
    call->row = call->reply->definitions[0];
    call->status = call->row->paused ? "READY" : "UPDATING";
    call->on_stored(call);
}

/* With the members of `base`, which may be NULL, call->sql and the configuration. */
static void store(struct analytics_call *call, const struct value *base)
{
    struct value *body = value_new(call->arena, VALUE_STRUCT);
    VALUE_FOR_EACH(member, base)
    {
        value_append(body, member->name, value_copy(call->arena, member));
    }
    if (value_count(value_get(base, "tables")) > 0) {
        value_add_copy(call->arena, body, "tables", value_get(call->body, "tables"));
    }
    bool has_fence = value_int(body, "revision", 0) >= SQL_FENCE_REVISION;
    value_add_bytes(call->arena, body, "sql",
                    has_fence ? sql_with_fence(call->arena, call->sql.text) : call->sql.text);
    value_add_bytes(call->arena, body, "api",
                    configuration_save(call->arena, call->configuration, call->sql));
    analytics_begin(call, call->row != NULL ? ACTION(UPDATE) : ACTION(CREATE), APPLICATION_KIND,
                    call->name);
    call->definition.paused = call->row == NULL;
    call->control.expected_version = call->row != NULL ? call->row->version : 0;
    analytics_set_body(call, body);
    analytics_send(call, on_store_reply);
}

/* `member` of the body lists streams, separated by commas. */
static bool allows_streams(struct analytics_call *call, const struct value *body,
                           const char *member, enum access_role role)
{
    char *names = (char *)(uintptr_t)value_text(call->arena, body, member), *rest = NULL;
    for (char *name = names != NULL ? strtok_r(names, ",", &rest) : NULL; name != NULL;
         name = strtok_r(NULL, ",", &rest)) {
        if (!gateway_authorize(call->r, role, gateway_stream(call->r, name))) {
            return false;
        }
    }
    gateway_skip_role(call->r, role);
    return true;
}

static bool allows_body(struct analytics_call *call, const struct value *body)
{
    const char *registry = value_text(call->arena, body, "registry");
    return allows_streams(call, body, "reads", ACCESS_SOURCE) &&
           allows_streams(call, body, "writes", ACCESS_DESTINATION) &&
           (value_bytes(body, "registry").size == 0 ||
            gateway_authorize_also(call->r, ACCESS_weir_UseRegistry, ACCESS_OWN,
                                   gateway_resource(call->r, ARN_TARGET, registry, NULL),
                                   "The application reads the schemas of this registry"));
}

/* Workers may use any stream, so the caller needs the permissions that the application uses. Those of
 * the stored version count too, since the new one may take over its state. */
static void on_compiled(struct analytics_call *call)
{
    if (value_bytes(call->body, "sql").size > 0 && value_bytes(call->body, "reads").size == 0) {
        analytics_reject_argument(
            call, "The application was stored by an earlier release. Run weirctl sql update once.");
    } else if (allows_body(call, call->body) && allows_body(call, call->response)) {
        store(call, call->response);
    }
}

/* What version 2's run configuration says of losing state. NULL: nothing. */
static const char *loss_of(const struct value *in)
{
    const struct value *flink = value_get(in, "FlinkRunConfiguration");
    const struct value *restore = value_get(in, "ApplicationRestoreConfiguration");
    if (value_bool(flink, "AllowNonRestoredState", false) ||
        value_is(restore, "ApplicationRestoreType", "SKIP_RESTORE_FROM_SNAPSHOT")) {
        return "ACCEPT";
    }
    return value_has(flink, "AllowNonRestoredState") || value_has(restore, "ApplicationRestoreType")
               ? "REFUSE"
               : NULL;
}

/* `start`: where it starts over; NULL: it continues. */
static void compile(struct analytics_call *call, const char *start, bool is_first_run)
{
    struct value *request = value_new(call->arena, VALUE_STRUCT);
    value_add_text(call->arena, request, "application", call->name);
    value_add_int(call->arena, request, "version", call->row != NULL ? call->row->version : 0);
    value_add_bytes(call->arena, request, "sql", call->sql.text);
    value_add_int(call->arena, request, "code_offset", (int64_t)call->sql.code_offset);
    value_add_int(call->arena, request, "now_ms", (int64_t)gateway_wall_ms(call->r->gateway));
    value_add_text(call->arena, request, "start", start);
    value_add_bool(call->arena, request, "is_first_run", is_first_run);
    value_add_text(call->arena, request, "loss", loss_of(call->in));
    analytics_ask_worker(call, request, on_compiled);
}

/* Validates the edited configuration and sets call->sql. False: the request was rejected. */
static bool commit(struct analytics_call *call, bool is_new_version)
{
    struct error error;
    int64_t version = value_int(call->configuration, "ApplicationVersionId", 1);
    enum status status = configuration_commit(call->arena, &call->configuration, &error);
    if (status == STATUS_OK) {
        status = configuration_to_sql(call->arena, call->configuration, &call->sql, &error);
    }
    if (status != STATUS_OK) {
        reject_error(call, status, &error);
    } else if (!is_new_version) {
        value_add_int(call->arena, call->configuration, "ApplicationVersionId", version);
    }
    return status == STATUS_OK;
}

/* Until it has both code and an input, an application is a draft: stored without SQL, it cannot run. */
static void save(struct analytics_call *call, analytics_step *on_stored)
{
    call->on_stored = on_stored;
    if (value_count(value_get(call->in, "ReferenceDataSources")) > 0 ||
        value_has(call->in, "ReferenceDataSource")) {
        analytics_reject_argument(
            call,
            "Reference data is not read from S3. Put the file beside the application's JSON, and run weirctl sql import.");
        return;
    }
    if (!commit(call, true)) {
        return;
    }
    bool is_complete = value_bytes(call->configuration, "ApplicationCode").size > 0 &&
                       value_count(value_get(call->configuration, "Inputs")) > 0;
    if (is_complete || value_bytes(call->body, "sql").size > 0) {
        compile(call, NULL, false);
    } else {
        call->sql.text.size = 0;
        gateway_skip_role(call->r, ACCESS_SOURCE);
        gateway_skip_role(call->r, ACCESS_DESTINATION);
        store(call, NULL);
    }
}

/* False: the request was rejected. */
static bool check_version(struct analytics_call *call)
{
    long long current = value_int(call->configuration, "ApplicationVersionId", 1);
    struct bytes token = value_bytes(call->in, "ConditionalToken");
    if (token.size == 0 && !value_has(call->in, "CurrentApplicationVersionId")) {
        analytics_reject_argument(call, "CurrentApplicationVersionId is required.");
        return false;
    }
    if (value_int(call->in, "CurrentApplicationVersionId", current) != current ||
        (token.size > 0 &&
         !bytes_equal(token, arena_format(call->arena, "%u", call->row->version)))) {
        gateway_reject_code(call->r, 400, "ConcurrentModificationException",
                            "Application %s has changed. Its version is %lld.", call->name,
                            current);
        return false;
    }
    return true;
}

/* ---- the configuration ---- */

void analytics_create(struct analytics_call *call)
{
    if (call->row != NULL) {
        reject_in_use(call, "already exists");
        return;
    }
    call->configuration = call->in;
    value_remove(call->configuration, "ApplicationVersionId");
    value_add_bool(call->arena, call->configuration, "awaits_start", true);
    save(call, call->is_v2 ? analytics_describe : analytics_summarize);
}

void analytics_update(struct analytics_call *call)
{
    struct error error;
    if (!check_version(call)) {
        return;
    }
    enum status status = configuration_update(call->arena, call->configuration, call->in, &error);
    if (status == STATUS_OK) {
        save(call, call->is_v2 ? analytics_describe : analytics_respond_empty);
    } else {
        reject_error(call, status, &error);
    }
}

/* Returns the list of the configuration, for adding to it. */
static struct value *remove_from(struct analytics_call *call, const char *list, const char *member,
                                 struct bytes key)
{
    return value_put(
        call->configuration, bytes_of_string(list),
        configuration_without(call->arena, value_get(call->configuration, list), member, key));
}

void analytics_add_item(struct analytics_call *call)
{
    const struct configuration_list *list = call->list;
    struct value *item = configuration_normalize(call->arena, value_get(call->in, list->item));
    if (item == NULL) {
        gateway_reject_code(call->r, 400, "InvalidArgumentException", "%s is required.",
                            list->item);
    } else if (check_version(call)) {
        value_remove(item, list->id);
        value_add_copy(call->arena, remove_from(call, list->name, list->id, (struct bytes){0}),
                       NULL, item);
        save(call, analytics_describe_change);
    }
}

void analytics_delete_item(struct analytics_call *call)
{
    const struct configuration_list *list = call->list;
    uint32_t count = value_count(value_get(call->configuration, list->name));
    if (!check_version(call)) {
        return;
    }
    if (value_count(remove_from(call, list->name, list->id, value_bytes(call->in, list->id))) <
        count) {
        save(call, analytics_describe_change);
    } else {
        gateway_reject_code(call->r, 400, "ResourceNotFoundException",
                            "The application has no such %s.", list->id);
    }
}

void analytics_preprocess(struct analytics_call *call)
{
    analytics_reject_argument(call, TEXT_NO_PREPROCESSING);
}

/* ---- tags ---- */

enum { TAGS_MAX = 50 };

/* The SQL stays as it is stored, so no worker is needed. */
static void change_tags(struct analytics_call *call, const struct value *added,
                        const struct value *removed)
{
    if (value_count(added) > TAGS_MAX || value_count(removed) > 4 * TAGS_MAX) {
        gateway_reject_code(call->r, 400, "TooManyTagsException",
                            "An application has at most %d tags.", TAGS_MAX);
        return;
    }
    VALUE_FOR_EACH(tag, added)
    {
        value_add_copy(call->arena, remove_from(call, "Tags", "Key", value_bytes(tag, "Key")), NULL,
                       tag);
    }
    VALUE_FOR_EACH(key, removed)
    {
        (void)remove_from(call, "Tags", "Key", value_own_bytes(key));
    }
    size_t code_offset = (size_t)value_int(call->configuration, "code_offset", 0);
    if (commit(call, false)) {
        call->sql = (struct configuration_sql){sql_without_fence(value_bytes(call->body, "sql")),
                                               code_offset};
        call->on_stored = analytics_respond_empty;
        store(call, call->body);
    }
}

void analytics_tag(struct analytics_call *call)
{
    change_tags(call, value_get(call->in, "Tags"), NULL);
}

void analytics_untag(struct analytics_call *call)
{
    change_tags(call, NULL, value_get(call->in, "TagKeys"));
}

/* ---- starting, stopping, deleting ---- */

static void set_paused(struct analytics_call *call, bool paused)
{
    analytics_begin(call, ACTION(PAUSE), APPLICATION_KIND, call->name);
    call->definition.paused = paused;
    analytics_send(call, analytics_respond_empty);
}

static void on_start_stored(struct analytics_call *call)
{
    set_paused(call, false);
}

/* Notes the positions of the request in the inputs, and returns the one that they have in common. */
static enum status read_position(struct analytics_call *call, const char **out, struct error *error)
{
    struct value *update = value_new(call->arena, VALUE_STRUCT);
    struct value *inputs = value_add_list(call->arena, update, "Inputs");
    VALUE_FOR_EACH(given, value_get(call->in, "InputConfigurations"))
    {
        const struct value *start = value_get(given, "InputStartingPositionConfiguration");
        if (*out != NULL && !value_is(start, "InputStartingPosition", *out)) {
            return error_set(error, STATUS_INVALID,
                             "All inputs need the same InputStartingPosition.");
        }
        *out = value_text(call->arena, start, "InputStartingPosition");
        struct value *input = value_add_struct(call->arena, inputs, NULL);
        value_add_copy(call->arena, input, "InputId", value_get(given, "InputId"));
        value_add_copy(call->arena, input, "InputStartingPositionConfiguration", start);
    }
    return configuration_update(call->arena, call->configuration, update, error);
}

void analytics_start(struct analytics_call *call)
{
    struct error error;
    const char *position = NULL;
    enum status status = read_position(call, &position, &error);
    if (status != STATUS_OK) {
        reject_error(call, status, &error);
    } else if (!call->row->paused) {
        reject_in_use(call, "is already running");
    } else if (value_bytes(call->configuration, "ApplicationCode").size == 0) {
        gateway_reject_code(call->r, 400, "InvalidApplicationConfigurationException",
                            "Application %s has no code.", call->name);
    } else if (commit(call, false)) {
        const bool is_first_run = value_bool(call->configuration, "awaits_start", false);
        value_remove(call->configuration, "awaits_start");
        value_add_int(call->arena, call->configuration, "started_as", call->row->version + 1);
        call->on_stored = on_start_stored;
        compile(call,
                position != NULL && strcmp(position, "LAST_STOPPED_POINT") != 0 ? position : NULL,
                is_first_run);
    }
}

void analytics_stop(struct analytics_call *call)
{
    set_paused(call, true);
}

void analytics_delete(struct analytics_call *call)
{
    uint64_t created_s = call->row->created_ms / 1000;
    if (value_int(call->in, "CreateTimestamp", -1) != (int64_t)created_s) {
        analytics_reject_argument(
            call, "CreateTimestamp must be the one that DescribeApplication returns.");
        return;
    }
    analytics_begin(call, ACTION(DELETE), APPLICATION_KIND, call->name);
    analytics_send(call, analytics_respond_empty);
}
