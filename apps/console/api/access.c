/* Permissions, and IAM's operations. */
#include "apps/console/api/shared.h"
#include "base/url.h"

enum { CHECKS_MAX = 64, RESULT_DEPTH = 32, SIMULATED_MAX = 50 };

void query_put(struct call *call, struct buf *form, const char *name, struct bytes value)
{
    if (buf_append(form, "&", form->size > 0) == STATUS_OK &&
        url_encode(bytes_of_string(name), false, form) == STATUS_OK &&
        buf_append(form, "=", 1) == STATUS_OK && url_encode(value, false, form) == STATUS_OK &&
        buf_append(form, "", 1) == STATUS_OK) {
        form->size--;
    } else {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
    }
}

const char *member_text(struct call *call, const struct node *object, const char *name)
{
    const struct node *member = node_get(object, name);
    return member == NULL ? "" : call_copy(call, member->text);
}

const struct node *iam_request(struct call *call, struct weir_client *client,
                               const struct buf *form)
{
    struct weir_rights_answer *answer = NULL;
    const struct node *root = NULL;
    struct error error;
    if (call->fault != FAULT_NONE || !call_require_controller(call) ||
        !call_ok(call, weir_rights(client, (const char *)form->data, call_left_ms(call), &answer,
                                   &call->error))) {
        return NULL;
    }
    if (node_parse(&call->arena, bytes_of_string(call_format(call, "%s", answer->json)),
                   RESULT_DEPTH, &root, &error) != STATUS_OK) {
        call_fail(call, FAULT_FAILED, "the controller's response cannot be parsed");
    } else if (answer->http != 200) {
        call_fail(call, fault_of_http(answer->http), "%s", member_text(call, root, "Message"));
    }
    weir_rights_answer_free(answer);
    return call->fault == FAULT_NONE ? root : NULL;
}

const char *iam_find_arn(struct call *call, struct weir_client *client, const char *kind,
                         const char *name)
{
    AUTO(buf_release) struct buf form = {0};
    enum fault_code before = call->fault;
    query_put(call, &form, "Action", bytes_of_string(call_format(call, "Get%s", kind)));
    query_put(call, &form, call_format(call, "%sName", kind), bytes_of_string(name));
    const char *arn = member_text(call, node_get(iam_request(call, client, &form), kind), "Arn");
    call->fault = before;
    return arn[0] != '\0' ? arn : NULL;
}

static bool only_reads(const char *operation)
{
    static const char *const verbs[] = {"Get", "List", "Simulate", "Check"};
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        if (strncmp(operation, verbs[i], strlen(verbs[i])) == 0) {
            return true;
        }
    }
    return false;
}

void handle_iam(struct call *call)
{
    AUTO(buf_release) struct buf form = {0};
    const char *operation = params_text(&call->params, "operation");
    const struct node *parameters = params_node(&call->params, "parameters");
    if (strncmp(operation, "AssumeRole", strlen("AssumeRole")) == 0 ||
        strcmp(operation, "GetSessionToken") == 0) {
        call_fail(call, FAULT_INVALID, "temporary credentials do not leave the console");
    } else if (node_get(parameters, "Action") != NULL) {
        call_fail(call, FAULT_INVALID, "the operation belongs in the path");
    } else if (call->console->config.read_only && !only_reads(operation)) {
        call_fail(call, FAULT_READ_ONLY, "this console is read-only");
    }
    query_put(call, &form, "Action", bytes_of_string(operation));
    NODE_FOR_EACH(parameter, parameters)
    {
        const char *name = call_copy(call, parameter->name);
        if (strlen(name) != parameter->name.size) {
            call_fail(call, FAULT_INVALID, "the name of a parameter contains a zero byte");
        }
        query_put(call, &form, name, parameter->text);
    }
    const struct node *result = iam_request(call, call->client, &form);
    if (result != NULL) {
        json_raw(&call->json, "result", result->source);
    }
}

/* Pages know users, groups and roles by name, but policies see their paths. Adds those to the denied
 * permissions, and returns whether any has changed. */
static bool add_paths(struct call *call, struct weir_permission *permissions, size_t count,
                      const struct weir_identity *identity)
{
    static const char *const kinds[][2] = {{"user", "User"}, {"group", "Group"}, {"role", "Role"}};
    bool has_changed = false;
    for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
        const char *prefix =
            call_format(call, "arn:aws:iam::%s:%s/", identity->account, kinds[k][0]);
        size_t size = strlen(prefix);
        const char *last = "", *found = NULL;
        for (size_t i = 0; i < count && i < identity->count; i++) {
            const char *asked = permissions[i].resource;
            if (identity->allowed[i] || strncmp(asked, prefix, size) != 0 ||
                strchr(asked + size, '/') != NULL) {
                continue;
            }
            if (strcmp(asked, last) != 0) {
                found = iam_find_arn(call, call->client, kinds[k][1], asked + size);
                last = asked;
            }
            if (found != NULL && strcmp(found, asked) != 0) {
                permissions[i].resource = found;
                has_changed = true;
            }
        }
    }
    return has_changed;
}

void handle_may(struct call *call)
{
    const struct node *checks = params_node(&call->params, "checks");
    struct weir_permission permissions[CHECKS_MAX];
    struct weir_identity *identity = NULL;
    size_t count = 0;
    NODE_FOR_EACH(check, checks)
    {
        const char *action = member_text(call, check, "action"),
                   *resource = member_text(call, check, "resource");
        if (count == CHECKS_MAX || action[0] == '\0' || resource[0] == '\0') {
            call_fail(call, FAULT_INVALID,
                      "checks must be up to %d objects with an action and a resource", CHECKS_MAX);
            return;
        }
        permissions[count++] =
            (struct weir_permission){action, strncmp(resource, "app/", 4) == 0
                                                 ? call_format(call, "application/%s", resource + 4)
                                                 : resource};
    }
    enum weir_status status = weir_identity_get(call->client, permissions, count,
                                                call_left_ms(call), &identity, &call->error);
    if (status == WEIR_OK && add_paths(call, permissions, count, identity)) {
        weir_identity_free(identity);
        identity = NULL;
        status = weir_identity_get(call->client, permissions, count, call_left_ms(call), &identity,
                                   &call->error);
    }
    if (fault_of_status(status) == FAULT_UNAVAILABLE || call_ok(call, status)) {
        json_array_begin(&call->json, "allowed");
        for (size_t i = 0; i < count; i++) {
            json_bool_if(&call->json, NULL, identity != NULL,
                         identity != NULL && identity->allowed[i]);
        }
        json_array_end(&call->json);
    }
    weir_identity_free(identity);
}

/* ---- who may do what to a stream ---- */

static const char *const grants[][2] = {{"put", "kinesis:PutRecords"},
                                        {"read", "kinesis:GetRecords"},
                                        {"manage", "kinesis:UpdateShardCount"}};
enum { VERBS = sizeof(grants) / sizeof(grants[0]) };

static void write_grant(struct call *call, const char *prefix, const char *name,
                        const struct node *simulation)
{
    const struct node *result = node_items(node_get(simulation, "EvaluationResults"));
    unsigned allowed = 0;
    for (unsigned i = 0; i < VERBS && result != NULL; i++, result = result->next) {
        allowed |= (unsigned)(strcmp(member_text(call, result, "EvalDecision"), "allowed") == 0)
                   << i;
    }
    if (allowed != 0) {
        json_object_begin(&call->json, NULL);
        json_string(&call->json, "who", call_format(call, "%s%s", prefix, name));
        for (unsigned i = 0; i < VERBS; i++) {
            json_bool(&call->json, grants[i][0], (allowed >> i & 1) != 0);
        }
        json_object_end(&call->json);
    }
}

/* With one request for all the names. False: the caller may not ask about some. */
static bool simulate(struct call *call, const char *kind, const char *prefix,
                     const char *const *names, size_t count)
{
    AUTO(buf_release) struct buf form = {0};
    query_put(call, &form, "Action", bytes_of_string("SimulatePrincipalPolicy"));
    query_put(call, &form, "PolicySourceKind", bytes_of_string(kind));
    query_put(call, &form, "ResourceArns.member.1", params_bytes(&call->params, "stream"));
    for (unsigned i = 0; i < VERBS; i++) {
        query_put(call, &form, call_format(call, "ActionNames.member.%u", i + 1),
                  bytes_of_string(grants[i][1]));
    }
    for (size_t i = 0; i < count; i++) {
        query_put(call, &form,
                  i == 0 ? "PolicySourceArn" : call_format(call, "OtherSources.member.%zu", i),
                  bytes_of_string(names[i]));
    }
    if (count == 1) { /* only a batch leaves out a denied identity instead of failing */
        query_put(call, &form, "OtherSources.member.1", bytes_of_string(names[0]));
    }
    const struct node *result = iam_request(call, call->client, &form);
    bool is_complete = true;
    for (size_t i = 0; i < count && result != NULL; i++) {
        is_complete &= node_get(result, "EvaluationResults") != NULL;
        write_grant(call, prefix, names[i], result);
        result = i == 0 ? node_items(node_get(result, "OtherResults")) : result->next;
    }
    return is_complete;
}

/* False: there are more than were looked at. */
static bool write_grants(struct call *call, const char *kind, const char *prefix)
{
    AUTO(buf_release) struct buf form = {0};
    query_put(call, &form, "Action", bytes_of_string(call_format(call, "List%ss", kind)));
    query_put(call, &form, "MaxItems", bytes_of_string("1000"));
    const struct node *result = iam_request(call, call->client, &form);
    const struct node *list = node_get(result, call_format(call, "%ss", kind));
    const char *names[SIMULATED_MAX];
    size_t count = 0;
    bool is_complete = node_get(result, "Marker") == NULL;
    NODE_FOR_EACH(one, list)
    {
        if (clock_steady_ms() >= call->deadline_ms) {
            return false;
        }
        names[count++] = member_text(call, one, call_format(call, "%sName", kind));
        if (count == SIMULATED_MAX || one->next == NULL) {
            is_complete &= simulate(call, kind, prefix, names, count);
            count = 0;
        }
    }
    return is_complete;
}

void handle_stream_access(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    json_array_begin(&call->json, "identities");
    bool is_complete = write_grants(call, "User", "");
    is_complete &= write_grants(call, "Role", "role/");
    /* Other groups do nothing themselves: their policies count for their members. */
    is_complete &= simulate(call, "Group", "group/", (const char *const[]){"certificates"}, 1);
    json_array_end(&call->json);
    json_bool(&call->json, "complete", is_complete);
}
