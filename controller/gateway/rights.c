/* RIGHTS_CONTROL: operations of IAM, for weirctl. */
#include "controller/gateway/rights.h"
#include "controller/context/fence.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/random.h"
#include "controller/active/rights/rights.h"
#include "controller/context/engine.h"
#include "controller/context/rights.h"
#include "controller/gateway/requests.h"
#include "controller/gateway/roles.h"
#include "controller/gateway/stored_grants.h"
#include "controller/state/db/indexes.h"
#include "controller/state/secret/secret.h"
#include "lib/aws/xml.h"
#include "proto/schema/command_version.h"

#define NAMESPACE "https://iam.amazonaws.com/doc/2010-05-08/"

/* ---- answers ---- */

/* An operation whose command is on its way. */
struct under_way {
    struct rights_wait wait;
    struct pipeline_request request;
    struct controller *c;
    struct session_call *call;
    struct buf body;
    char operation[64], id[40];
    bool is_json, makes_key, changes_rows;
};

static void reply_body(struct session_call *call, uint16_t status, struct bytes body)
{
    Weir__RightsAnswer answer = WEIR__RIGHTS_ANSWER__INIT;
    answer.status = status;
    answer.body = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body.data, .len = body.size};
    reply_message(call, &answer.base);
}

static void refuse(struct session_call *call, const char *id, uint16_t status, const char *code,
                   const char *text)
{
    struct buf body = {0};
    struct json json = {0};
    if (id != NULL) {
        const struct aws_fault fault = {
            .code = code, .text = bytes_of_string(text), .http = status};
        status_ignore(aws_fault_encode(AWS_QUERY, NULL, &fault, id, &body),
                      "the status says enough");
    } else {
        json_object_begin(&json, NULL);
        json_string(&json, "Code", code);
        json_string(&json, "Message", text);
        json_object_end(&json);
        body = json.out;
    }
    reply_body(call, status, buf_bytes(&body));
    buf_release(&body);
}

/* The operation's result with what belongs around it. False: out of memory. */
static bool wrap(struct answer *answer, const char *operation, const char *id, struct buf *out)
{
    if (answer->is_json) {
        *out = answer->json.out;
        answer->json.out = (struct buf){0};
        return !answer->json.failed;
    }
    struct xml xml = xml_writer(out);
    xml_response_begin(&xml, operation, NAMESPACE);
    xml_result_begin(&xml, operation);
    xml_fragment(&xml, buf_bytes(&answer->xml));
    xml_end(&xml);
    xml_response_end(&xml, id);
    xml.failed = xml.failed || answer->failed;
    return xml_finish(&xml) == STATUS_OK;
}

static void under_way_free(struct under_way *u)
{
    if (u->body.data != NULL) {
        secret_wipe(u->body.data, u->body.size);
    }
    buf_release(&u->body);
    free(u);
}

/* Every broker has it. */
static void confirmed(struct controller *c, struct rights_wait *wait, uint32_t late)
{
    struct under_way *u = CONTAINER_OF(wait, struct under_way, wait);
    (void)c;
    (void)late;
    reply_body(u->call, 200, buf_bytes(&u->body));
    under_way_free(u);
}

/* ---- access keys ---- */

static void free_created(Weir__CmdKeyCreate **created)
{
    weir__cmd_key_create__free_unpacked(*created, NULL);
}

/* The secret is told once, in the answer to its creation. */
static bool tell_key(struct under_way *u, struct bytes result)
{
    AUTO(free_created)
    Weir__CmdKeyCreate *made = weir__cmd_key_create__unpack(NULL, result.size, result.data);
    uint8_t secret[SECRET_PLAIN_MAX + 1];
    size_t size = 0;
    struct db_key row = {0};
    if (made == NULL ||
        secret_open(u->c->options.secrets, PURPOSE_ACCESS_KEY, made->id,
                    bytes_of(made->sealed.data, made->sealed.len), secret, &size) != STATUS_OK) {
        return false;
    }
    secret[size] = '\0';
    (void)db_key_get(u->c->db, made->id, &row);
    struct answer answer = {.is_json = u->is_json};
    if (u->is_json) {
        answer_object(&answer, NULL);
    }
    answer_object(&answer, "AccessKey");
    answer_text(&answer, "UserName", made->name);
    answer_text(&answer, "AccessKeyId", made->id);
    answer_text(&answer, "Status", "Active");
    answer_text(&answer, "SecretAccessKey", (const char *)secret);
    answer_time(&answer, "CreateDate", row.created_ms);
    answer_end(&answer);
    if (u->is_json) {
        answer_end(&answer);
    }
    secret_wipe(secret, sizeof(secret));
    bool is_good = wrap(&answer, u->operation, u->id, &u->body);
    if (answer.xml.data != NULL) {
        secret_wipe(answer.xml.data, answer.xml.size);
    }
    answer_release(&answer);
    return is_good;
}

/* ---- commands ---- */

static void committed(struct pipeline_request *request, const struct db_result *result)
{
    struct under_way *u = CONTAINER_OF(request, struct under_way, request);
    const char *id = u->is_json ? NULL : u->id;
    if (u->changes_rows) {
        u->c->engine->is_changing_rights = false;
        controller_wake(u->c);
    }
    if (result->status == STATUS_OK) {
        bool is_good = u->makes_key
                           ? tell_key(u, buf_bytes(&result->body))
                           : u->body.size > 0 || buf_append(&u->body, result->body.data,
                                                            result->body.size) == STATUS_OK;
        if (is_good) {
            rights_wait(u->c, &u->wait, confirmed);
            return;
        }
        refuse(u->call, id, 500, "ServiceFailure",
               "The answer cannot be made: see the keys' list.");
    } else if (result->status == STATUS_NOT_ACTIVE) {
        reply_not_active(u->c, u->call);
    } else if (result->status == STATUS_BUSY) { /* brokers and libweir ask again by themselves */
        session_reply_error(u->call, STATUS_BUSY, NULL, "%s", result->text);
    } else if (result->status == STATUS_UNCERTAIN) {
        refuse(u->call, id, 503, "ServiceUnavailable",
               result->text[0] != '\0' ? result->text : status_text(result->status));
    } else {
        refuse(u->call, id, result->status == STATUS_LIMIT ? 409 : 400,
               result->status == STATUS_LIMIT ? "LimitExceeded" : "InvalidInput", result->text);
    }
    under_way_free(u);
}

/* Fills the command of a change of a key. False: it is refused. */
static bool key_command(struct controller *c, const struct rights_ask *ask, struct iam_call *call,
                        Weir__Command *out)
{
    char key_id[SECRET_ACCESS_KEY_TEXT + 1], secret[SECRET_ACCESS_SECRET_TEXT + 1];
    if (c->options.secrets == NULL) {
        refuse(ask->call, ask->id, 400, "InvalidInput",
               "this cluster has no cluster key: set cluster-key-file on every controller");
        return false;
    }
    if (call->key_change != IAM_KEY_CREATE) {
        Weir__CmdKeyEnable *enable = arena_take(ask->arena, sizeof(*enable));
        Weir__CmdKeyDelete *delete = arena_take(ask->arena, sizeof(*delete));
        if (enable == NULL || delete == NULL) {
            reply_no_memory(ask->call);
            return false;
        }
        weir__cmd_key_enable__init(enable);
        weir__cmd_key_delete__init(delete);
        enable->id = delete->id = (char *)(uintptr_t)call->key_id;
        enable->enabled = call->key_change == IAM_KEY_ENABLE;
        *out = call->key_change == IAM_KEY_DELETE ? COMMAND(KEY_DELETE, key_delete, delete)
                                                  : COMMAND(KEY_ENABLE, key_enable, enable);
        return true;
    }
    Weir__CmdKeyCreate *made = arena_take(ask->arena, sizeof(*made));
    uint8_t *sealed = arena_take(ask->arena, SECRET_SEALED_MAX);
    size_t size = 0;
    secret_access_key(key_id, secret);
    if (made == NULL || sealed == NULL ||
        secret_seal(c->options.secrets, PURPOSE_ACCESS_KEY, key_id,
                    bytes_of(secret, SECRET_ACCESS_SECRET_TEXT), sealed, &size) != STATUS_OK) {
        reply_no_memory(ask->call);
        return false;
    }
    secret_wipe(secret, sizeof(secret));
    weir__cmd_key_create__init(made);
    made->id = (char *)(uintptr_t)arena_copy(ask->arena, bytes_of_string(key_id)).data;
    made->name = (char *)(uintptr_t)call->key_user;
    made->needs_user = true;
    made->sealed = (ProtobufCBinaryData){.data = sealed, .len = size};
    *out = COMMAND(KEY_CREATE, key_create, made);
    if (ask->arena->failed) {
        reply_no_memory(ask->call);
    }
    return !ask->arena->failed;
}

static void submit(struct controller *c, const struct rights_ask *ask, struct iam_call *call,
                   struct under_way *u)
{
    Weir__CmdRights change = WEIR__CMD_RIGHTS__INIT;
    Weir__Command command = COMMAND(RIGHTS, rights, &change);
    change.version = rights_version(call->rights);
    change.rows = call->rows;
    change.n_rows = call->row_count;
    change.answer = (ProtobufCBinaryData){.data = u->body.data, .len = u->body.size};
    if (call->key_change != IAM_KEY_NONE && !key_command(c, ask, call, &command)) {
        under_way_free(u);
        return;
    }
    command.request = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)ask->token.data,
                                            .len = ask->token.size};
    command_sign(c, &command);
    enum status status = command_submit(c, &command, 1, &u->request, committed);
    if (status != STATUS_OK) {
        const char *refusal = fence_refusal(watch_settings(c->watch), &command);
        refuse(ask->call, ask->id, 503, "ServiceUnavailable",
               refusal != NULL ? refusal : status_text(status));
        under_way_free(u);
    } else if (call->key_change == IAM_KEY_NONE) {
        c->engine->is_changing_rights = u->changes_rows = true;
    }
}

/* A change of rows holds for one version of the rights: of two under way, the second would fail. */
static void defer(struct controller *c, struct session_call *call)
{
    enum { DEFERRED_MAX = 1024, WAIT_MS = 2000 /* less than a broker waits for an attempt */ };
    struct deferred_call *deferred = c->engine->deferred_count < DEFERRED_MAX
                                         ? malloc(sizeof(*deferred) + call->body.size)
                                         : NULL;
    if (deferred == NULL) {
        session_reply_error(call, STATUS_BUSY, NULL, RIGHTS_BUSY_TEXT);
        return;
    }
    *deferred = (struct deferred_call){
        .call = call, .until_ms = controller_now(c) + WAIT_MS, .size = call->body.size};
    memcpy(deferred->body, call->body.data, call->body.size);
    list_push(&c->engine->deferred, &deferred->node);
    c->engine->deferred_count++;
}

/* ---- operations ---- */

enum { OVERTAKEN_MAX = 1000 };

struct key_list {
    struct arena *arena;
    struct iam_access_key *keys;
    size_t count, most;
};

static void add_key(const struct db_key *key, void *context)
{
    struct key_list *list = context;
    if (list->keys == NULL) {
        list->most++;
    } else if (list->count < list->most) {
        list->keys[list->count++] = (struct iam_access_key){
            .id = (const char *)arena_copy(list->arena, bytes_of_string(key->id)).data,
            .name = (const char *)arena_copy(list->arena, bytes_of_string(key->name)).data,
            .enabled = key->enabled,
            .created_ms = key->created_ms};
    }
}

static const char *text_of(const struct rights_ask *ask, const char *parameter)
{
    const uint8_t *text = arena_copy(ask->arena, form_get(ask->form, parameter)).data;
    return text == NULL ? "" : (const char *)text;
}

/* Those that the request can be about. They are counted first. */
static struct key_list find_keys(struct controller *c, const struct rights_ask *ask)
{
    const char *const users[] = {text_of(ask, "UserName"),
                                 ask->by.caller.kind == RIGHTS_USER ? ask->by.caller.name : ""};
    const char *id = text_of(ask, "AccessKeyId");
    struct key_list list = {.arena = ask->arena};
    db_key_each_of(c->db, users, id, add_key, &list);
    list.keys = arena_take(ask->arena, (list.most + 1) * sizeof(*list.keys));
    db_key_each_of(c->db, users, id, add_key, &list);
    for (size_t i = 0; i < list.count && !ask->arena->failed; i++) {
        const struct db_key_use use = db_key_use(c->db, list.keys[i].id);
        list.keys[i].used_ms = use.used_ms;
        list.keys[i].service =
            (const char *)arena_copy(ask->arena, bytes_of_string(use.service)).data;
    }
    return list;
}

/* A command that another change came before is found out again, under the next id. */
static void skip_overtaken(struct controller *c, uint8_t token[DB_REQUEST_BYTES])
{
    for (int i = 0; i < OVERTAKEN_MAX; i++) {
        struct db_result result = {0};
        bool is_overtaken = db_request_get(c->db, token, &result) && result.status == STATUS_BUSY;
        buf_release(&result.body);
        if (!is_overtaken) {
            return;
        }
        put_u64(token, get_u64(token) + 1);
    }
}

static bool is_answered_before(struct controller *c, const struct rights_ask *ask)
{
    struct db_result result = {0};
    bool is_there = ask->token.size == DB_REQUEST_BYTES &&
                    db_request_get(c->db, ask->token.data, &result) && result.status == STATUS_OK &&
                    result.body.size > 0;
    uint8_t first = is_there ? result.body.data[0] : 0;
    if (first == '<' || first == '{') { /* no key's: those are sealed */
        reply_body(ask->call, 200, buf_bytes(&result.body));
    } else {
        is_there = false;
    }
    buf_release(&result.body);
    return is_there;
}

static struct under_way *under_way_new(struct controller *c, const struct rights_ask *ask,
                                       const struct iam_call *call)
{
    struct under_way *u = calloc(1, sizeof(*u));
    if (u != NULL) {
        u->c = c;
        u->call = ask->call;
        u->is_json = ask->id == NULL;
        u->makes_key = call->key_change == IAM_KEY_CREATE;
        (void)snprintf(u->operation, sizeof(u->operation), "%.*s", PRINT_BYTES(ask->operation));
        (void)snprintf(u->id, sizeof(u->id), "%s", ask->id == NULL ? "" : ask->id);
    }
    return u;
}

static size_t find_connected(void *cluster, struct arena *arena, struct certificate **out)
{
    const struct controller *c = cluster;
    size_t count = 1;
    LIST_FOR_EACH (node, &c->clients) {
        count++;
    }
    *out = arena_take(arena, count * sizeof(**out));
    if (*out == NULL) {
        return 0;
    }
    count = net_tls_certificate(c->options.tls, *out);
    LIST_FOR_EACH (node, &c->clients) {
        const struct certificate *one =
            session_certificate(CONTAINER_OF(node, struct client, node)->session);
        if (one != NULL) {
            (*out)[count++] = *one;
        }
    }
    return count;
}

static bool has_server(void *cluster, const char *name)
{
    const struct controller *c = cluster;
    uint32_t id = (uint32_t)strtoul(name + strcspn(name, "123456789"), NULL, 10);
    const struct db_broker *broker = watch_broker(c->watch, id);
    return name[0] == 'b' ? broker != NULL && broker->mode != DB_BROKER_REMOVED
                          : watch_controller(c->watch, id) != NULL;
}

static void run(struct controller *c, const struct rights_ask *ask, struct iam_call *call)
{
    if (call->answer.is_json) {
        answer_object(&call->answer, NULL);
    }
    iam_operate(call, ask->operation);
    if (call->http != 0) {
        refuse(ask->call, ask->id, call->http, call->code, call->text);
        return;
    }
    char why[GATE_TEXT_BYTES];
    if (call->row_count > 0 && call->rows[0]->revocation != NULL &&
        command_is_held_back(c, COMMAND_VERSION_9, why)) {
        refuse(ask->call, ask->id, 409, "UnsupportedOperation", why);
        return;
    }
    if (call->row_count > 0 && c->engine->is_changing_rights) {
        defer(c, ask->call);
        return;
    }
    if (call->answer.is_json) {
        answer_end(&call->answer);
    }
    struct under_way *u = under_way_new(c, ask, call);
    if (u == NULL || !wrap(&call->answer, u->operation, u->id, &u->body)) {
        reply_no_memory(ask->call);
        if (u != NULL) {
            under_way_free(u);
        }
    } else if (call->row_count > 0 || call->key_change != IAM_KEY_NONE) {
        if (u->makes_key) {
            buf_release(&u->body); /* it is told when it is made */
        }
        submit(c, ask, call, u);
    } else {
        reply_body(ask->call, 200, buf_bytes(&u->body));
        under_way_free(u);
    }
}

/* `weirctl iam explain` takes the resource's policy and tags into account; AWS's simulator does not. */
static void add_explained(struct controller *c, const struct rights_ask *ask, struct iam_call *call)
{
    struct bytes name = arena_copy(ask->arena, form_get(ask->form, "ResourceArns.member.1"));
    bool is_explaining = form_get(ask->form, "PolicySourceKind").size > 0 &&
                         form_get(ask->form, "ResourceArns.member.2").size == 0;
    if (is_explaining && name.data != NULL) {
        char source[NET_SOURCE_BYTES];
        const struct access_caller caller = rights_caller_of(c, ask->call, source);
        call->find_stream = caller.find_stream;
        call->metadata = caller.metadata;
        call->stream = rights_stream(c, (const char *)name.data).stream;
        call->queue = db_queue_find(c->db, 0, (const char *)name.data, ask->arena);
        call->topic = db_topic_find(c->db, 0, (const char *)name.data, ask->arena);
    }
}

void rights_answer_session(struct session_call *asker, struct iam_call *call)
{
    struct json *json = &call->answer.json;
    if (call->http != 0) {
        refuse(asker, NULL, call->http, call->code, call->text);
        return;
    }
    json_object_end(json);
    reply_body(asker, json->failed ? 500 : 200, buf_bytes(&json->out));
    secret_wipe(json->out.data, json->out.size);
}

/* For native clients with an access key, which may have no way to STS. */
static void assume(struct controller *c, const struct rights_ask *ask, struct iam_call *call)
{
    json_object_begin(&call->answer.json, NULL);
    role_assume(c, call, NULL);
    rights_answer_session(ask->call, call);
}

void rights_ask(struct controller *c, const struct rights_ask *ask)
{
    struct rights *rights = rights_now(c);
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (rights_version(rights) == 0) {
        if (ask->id == NULL) {
            /* weirctl comes again */
            session_reply_error(ask->call, STATUS_BUSY, NULL, RIGHTS_NOT_YET_TEXT);
        } else {
            refuse(ask->call, ask->id, 503, "ServiceUnavailable", RIGHTS_NOT_YET_TEXT);
        }
        return;
    }
    if (is_answered_before(c, ask)) {
        return;
    }
    const struct key_list list = find_keys(c, ask);
    struct iam_call call = {.arena = ask->arena,
                            .rights = rights,
                            .by = ask->by,
                            .form = ask->form,
                            .keys = list.keys,
                            .key_count = list.count,
                            .each_stored = stored_grants_each,
                            .cluster = c,
                            .find_connected = find_connected,
                            .has_server = has_server,
                            .answer = {.is_json = ask->id == NULL}};
    add_explained(c, ask, &call);
    if (ask->call->caller.role == RPC_ROLE_ADMIN && ask->call->session != NULL) {
        call.certificate = session_certificate(ask->call->session);
    }
    call.by.id = ask->id;
    call.by.account = settings->account_id;
    call.by.region = settings->region;
    call.by.now_ms = controller_clock_ms(c);
    random_fill(call.random, sizeof(call.random));
    if (ask->arena->failed) {
        reply_no_memory(ask->call);
        return;
    }
    bool assumes =
        ask->call->user != NULL && bytes_equal(ask->operation, bytes_of_string("AssumeRole"));
    (assumes ? assume : run)(c, ask, &call);
    answer_release(&call.answer);
}

void handle_rights_control(struct controller *c, struct session_call *call, Weir__RightsControl *in)
{
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct form form;
    bool is_root = call->caller.role == RPC_ROLE_ADMIN;
    if (in->request.len == DB_REQUEST_BYTES) {
        skip_overtaken(c, in->request.data);
    }
    if (form_parse(bytes_of(in->form.data, in->form.len), &arena, &form) != STATUS_OK) {
        reply_malformed(call);
    } else {
        char source[NET_SOURCE_BYTES];
        struct rights_request by = rights_caller_of(c, call, source).by;
        if (is_root) {
            by.door = NULL; /* an administrator can change the policy of any endpoint */
        }
        const struct rights_ask ask = {.call = call,
                                       .by = by,
                                       .form = &form,
                                       .operation = form_get(&form, "Action"),
                                       .token = bytes_of(in->request.data, in->request.len),
                                       .arena = &arena};
        rights_ask(c, &ask);
    }
    arena_release(&arena);
}

void iam_requested(struct aws_request *r)
{
    uint8_t token[DB_REQUEST_BYTES];
    const struct rights_ask ask = {.call = r->call,
                                   .by = aws_rights_request(r),
                                   .form = &r->form,
                                   .operation = r->operation,
                                   .id = r->id,
                                   .token = bytes_of(token, sizeof(token)),
                                   .arena = &r->arena};
    if (r->protocol != AWS_QUERY) {
        aws_refuse(r, 400, "InvalidAction", "IAM is asked with forms.");
    } else if (!aws_request_token(r, token)) {
        aws_refuse(r, 500, "InternalFailure", "The controller is out of memory.");
    } else {
        skip_overtaken(r->c, token);
        rights_ask(r->c, &ask);
    }
}
