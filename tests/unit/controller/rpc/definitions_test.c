/* DEFINITION_CONTROL against a real controller. */
#include <stdio.h>

#include "proto/schema/definition.pb-c.h"
#include "proto/schema/lease.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/rpc/rig.h"

static char kind[32] = "delivery", name[] = "lake", body_1[] = "{\"a\":1}", body_2[] = "{\"a\":2}";

static ProtobufCBinaryData bytes(char *text)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
}

/* A call with the definition's kind and name, and what `fill` is given. */
static enum status call(struct rig *rig, Weir__DefinitionControl__Action action, char *body,
                        uint32_t version, uint32_t expected)
{
    static uint8_t request[16];
    Weir__Definition definition = WEIR__DEFINITION__INIT;
    Weir__DefinitionControl control = WEIR__DEFINITION_CONTROL__INIT;
    definition.kind = kind;
    definition.name = name;
    definition.version = version;
    definition.body = body != NULL ? bytes(body) : (ProtobufCBinaryData){0};
    control.action = action;
    control.definition = &definition;
    control.expected_version = expected;
    request[0]++;
    control.request = (ProtobufCBinaryData){.data = request, .len = sizeof(request)};
    return rig_call(rig, RPC_DEFINITION_CONTROL, &control.base);
}

static Weir__DefinitionReply *told(struct rig *rig)
{
    Weir__DefinitionReply *reply =
        weir__definition_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(reply);
    return reply;
}

static void assert_body(struct rig *rig, uint32_t version, const char *body)
{
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__GET, NULL, version, 0), STATUS_OK);
    Weir__DefinitionReply *reply = told(rig);
    assert_int_equal(reply->n_definitions, 1);
    assert_int_equal(reply->definitions[0]->body.len, strlen(body));
    assert_memory_equal(reply->definitions[0]->body.data, body, strlen(body));
    weir__definition_reply__free_unpacked(reply, NULL);
}

TEST_IN(rig_setup, rig_teardown, a_change_makes_a_version_and_older_ones_are_kept)
{
    struct rig *rig = *state;
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__UPDATE, body_1, 0, 0),
                     STATUS_NOT_FOUND);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, body_1, 0, 0), STATUS_OK);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, body_1, 0, 0),
                     STATUS_EXISTS);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__UPDATE, body_2, 0, 7),
                     STATUS_STALE);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__UPDATE, body_2, 0, 1), STATUS_OK);
    Weir__DefinitionReply *reply = told(rig);
    assert_int_equal(reply->definitions[0]->version, 2);
    assert_int_equal(reply->definitions[0]->run, 1);
    weir__definition_reply__free_unpacked(reply, NULL);
    assert_body(rig, 0, body_2);
    assert_body(rig, 1, body_1);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__GET, NULL, 9, 0),
                     STATUS_NOT_FOUND);
    rig_restart(rig);
    enum status status = STATUS_NOT_ACTIVE;
    for (int tries = 0; tries < 300 && status != STATUS_OK; tries++) {
        rig_run_ms(rig, 20);
        status = call(rig, WEIR__DEFINITION_CONTROL__ACTION__GET, NULL, 0, 0);
    }
    assert_body(rig, 1, body_1);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__DELETE, NULL, 0, 0), STATUS_OK);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__GET, NULL, 0, 0),
                     STATUS_NOT_FOUND);
}

static enum status call_for_kind(struct rig *rig, Weir__DefinitionControl__Action action,
                                 const char *other)
{
    (void)snprintf(kind, sizeof(kind), "%s", other);
    enum status status = call(rig, action, body_1, 0, 0);
    (void)snprintf(kind, sizeof(kind), "delivery");
    return status;
}

TEST_IN(rig_setup, rig_teardown, orders_are_deleted_with_their_delivery)
{
    static const char *const kinds[] = {
        "sql",           "delivery",        "delivery-release", "delivery-redrive",
        "delivery-test", "delivery-schemas"};
    struct rig *rig = *state;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        assert_int_equal(call_for_kind(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, kinds[i]),
                         STATUS_OK);
    }
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__DELETE, NULL, 0, 0), STATUS_OK);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        assert_int_equal(call_for_kind(rig, WEIR__DEFINITION_CONTROL__ACTION__GET, kinds[i]),
                         i == 0 ? STATUS_OK : STATUS_NOT_FOUND);
    }
}

static void become(struct rig *rig, const char *role, const char *who)
{
    rig_part(rig);
    net_tls_close(rig->user_tls);
    rig->user_tls = certs_tls(&rig->certs, CLUSTER_ONE, role, who);
    rig_meet(rig);
}

static enum status update_memory(struct rig *rig, char *application, size_t secret_count)
{
    static uint8_t request[16] = {0, 1};
    static char memory[] = "delivery-units", key[] = "key";
    Weir__DefinitionSecret secret = WEIR__DEFINITION_SECRET__INIT, *secrets = &secret;
    Weir__Definition definition = WEIR__DEFINITION__INIT;
    Weir__DefinitionControl control = WEIR__DEFINITION_CONTROL__INIT;
    secret.name = key;
    secret.value = bytes(key);
    definition.kind = memory;
    definition.name = name;
    definition.body = bytes(body_2);
    definition.secrets = &secrets;
    definition.n_secrets = secret_count;
    control.action = WEIR__DEFINITION_CONTROL__ACTION__UPDATE;
    control.definition = &definition;
    control.application = application;
    request[0]++;
    control.request = (ProtobufCBinaryData){.data = request, .len = sizeof(request)};
    return rig_call(rig, RPC_DEFINITION_CONTROL, &control.base);
}

TEST_IN(rig_setup, rig_teardown, a_worker_stores_only_what_it_has_learned_for_a_flow_that_exists)
{
    static const Weir__DefinitionControl__Action create = WEIR__DEFINITION_CONTROL__ACTION__CREATE;
    static const Weir__DefinitionControl__Action others[] = {
        WEIR__DEFINITION_CONTROL__ACTION__PAUSE, WEIR__DEFINITION_CONTROL__ACTION__REWIND,
        WEIR__DEFINITION_CONTROL__ACTION__DELETE};
    static char none[] = "", application[] = "billing";
    struct rig *rig = *state;
    assert_int_equal(call(rig, create, body_1, 0, 0), STATUS_OK);
    become(rig, "worker", "delivery-1");
    assert_int_equal(call_for_kind(rig, create, "delivery-schemas"), STATUS_OK);
    assert_int_equal(call_for_kind(rig, create, "delivery-units"), STATUS_OK);
    assert_int_equal(update_memory(rig, none, 0), STATUS_OK);

    assert_int_equal(update_memory(rig, application, 0), STATUS_DENIED);
    assert_int_equal(update_memory(rig, none, 1), STATUS_DENIED);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        assert_int_equal(call_for_kind(rig, others[i], "delivery-units"), STATUS_DENIED);
    }
    assert_int_equal(call_for_kind(rig, create, "sql-schemas"), STATUS_DENIED); /* no owner */
    assert_int_equal(call_for_kind(rig, create, "delivery-redrive"), STATUS_DENIED);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__UPDATE, body_2, 0, 0),
                     STATUS_DENIED);

    become(rig, "admin", "admin");
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__DELETE, NULL, 0, 0), STATUS_OK);
    become(rig, "worker", "delivery-1");
    assert_int_equal(call_for_kind(rig, WEIR__DEFINITION_CONTROL__ACTION__GET, "delivery-units"),
                     STATUS_NOT_FOUND);
    assert_int_equal(call_for_kind(rig, create, "delivery-units"), STATUS_DENIED);
}

/* Lists, with a report when `of` is not 0. */
static Weir__DefinitionReply *list(struct rig *rig, uint64_t since, uint64_t of)
{
    Weir__DefinitionControl control = WEIR__DEFINITION_CONTROL__INIT;
    Weir__DefinitionReport report = WEIR__DEFINITION_REPORT__INIT, *reports[] = {&report};
    control.action = WEIR__DEFINITION_CONTROL__ACTION__LIST;
    control.since = since;
    control.want_reports = true;
    report.definition = of;
    report.body = bytes(body_2);
    control.reports = reports;
    control.n_reports = of != 0;
    assert_int_equal(rig_call(rig, RPC_DEFINITION_CONTROL, &control.base), STATUS_OK);
    return told(rig);
}

TEST_IN(rig_setup, rig_teardown, who_lists_learns_what_has_changed_and_what_workers_say)
{
    struct rig *rig = *state;
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, body_1, 0, 0), STATUS_OK);
    Weir__DefinitionReply *reply = list(rig, 0, 0);
    uint64_t revision = reply->revision, id = reply->definitions[0]->id;
    assert_int_equal(reply->n_definitions, 1);
    assert_int_equal(reply->n_reports, 0);
    weir__definition_reply__free_unpacked(reply, NULL);
    reply = list(rig, revision, id);
    assert_int_equal(reply->n_definitions, 0);
    assert_int_equal(reply->n_reports, 1);
    assert_int_equal(reply->reports[0]->body.len, strlen(body_2));
    weir__definition_reply__free_unpacked(reply, NULL);
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__REWIND, NULL, 0, 0), STATUS_OK);
    reply = list(rig, revision, 0);
    assert_int_equal(reply->n_definitions, 1);
    assert_int_equal(reply->definitions[0]->run, 2);
    assert_true(reply->revision > revision);
    weir__definition_reply__free_unpacked(reply, NULL);
}

TEST_IN(rig_setup, rig_teardown, bad_definitions_are_refused_with_a_reason)
{
    struct rig *rig = *state;
    name[0] = '/';
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, body_1, 0, 0),
                     STATUS_INVALID);
    assert_non_null(strstr(rig->reply.text, "a-z A-Z 0-9"));
    name[0] = 'l';
    kind[0] = 'D';
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, body_1, 0, 0),
                     STATUS_INVALID);
    kind[0] = 'd';
    assert_int_equal(call(rig, WEIR__DEFINITION_CONTROL__ACTION__NONE, body_1, 0, 0),
                     STATUS_NOT_FOUND);
}
