/* Definitions are made, changed, told to begin again, and deleted (proto/schema/definition.proto). */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"
#include "controller/state/command/teams.h"
#include "controller/state/db/definition_tags.h"
#include "controller/state/db/owner.h"
#include "lib/delivery/spec/history.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/command_version.h"
#include "proto/schema/definition.pb-c.h"

enum {
    KIND_MAX = 32,
    NAME_MAX_BYTES = 128,
    BODY_MAX = 256 * 1024,
    SECRETS_MAX = 16,
    SEALED_MAX = 1100,
    DEFINITIONS_MAX = 1000, /* of a kind */
    VERSIONS_KEPT = 100,
};

static void free_row(Weir__Definition **row)
{
    weir__definition__free_unpacked(*row, NULL);
}

static void free_settings(Weir__ClusterSettings **settings)
{
    weir__cluster_settings__free_unpacked(*settings, NULL);
}

static bool has_only(const char *text, size_t max, const char *allowed)
{
    size_t length = strlen(text);
    return length >= 1 && length <= max && strspn(text, allowed) == length;
}

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_good(const Weir__Definition *in, struct db_result *result)
{
    if (!has_only(in->kind, KIND_MAX, LOWER "-")) {
        command_refuse(result, STATUS_INVALID, "a kind of definitions has 1 to %d of a-z and -",
                       KIND_MAX);
    } else if (!has_only(in->name, NAME_MAX_BYTES, LOWER UPPER "0123456789_.-")) {
        command_refuse(result, STATUS_INVALID,
                       "the name of a %s has 1 to %d of a-z A-Z 0-9 _ . - in it", in->kind,
                       NAME_MAX_BYTES);
    } else if (in->body.len > BODY_MAX) {
        command_refuse(result, STATUS_TOO_LARGE, "the definition of %s %s has more than %d KiB",
                       in->kind, in->name, BODY_MAX / 1024);
    } else if (in->n_secrets > SECRETS_MAX) {
        command_refuse(result, STATUS_LIMIT, "a definition has at most %d secrets", SECRETS_MAX);
    }
    for (size_t i = 0; result->status == STATUS_OK && i < in->n_secrets; i++) {
        if (!has_only(in->secrets[i]->name, KIND_MAX, LOWER "-") ||
            in->secrets[i]->value.len > SEALED_MAX) {
            command_refuse(result, STATUS_INVALID, "a secret is not well formed");
        }
    }
    return result->status == STATUS_OK;
}

/* Workers look again when they see another revision. */
static uint64_t raise_revision(struct db *db, struct db_result *result)
{
    AUTO(free_settings) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return 0;
    }
    uint64_t revision = ++settings->definitions_revision;
    db_settings_put(db, settings);
    return revision;
}

static void answer(struct db *db, const Weir__Definition *row, struct db_result *result)
{
    Weir__DefinitionReply reply = WEIR__DEFINITION_REPLY__INIT;
    Weir__Definition bare = *row, *definitions[] = {&bare};
    bare.body = (ProtobufCBinaryData){0};
    bare.n_secrets = 0;
    reply.revision = raise_revision(db, result);
    reply.definitions = definitions;
    reply.n_definitions = 1;
    if (result->status == STATUS_OK) {
        command_answer(result, &reply.base);
    }
}

/* The stream that has the name of a delivery's own. */
static bool find_own_stream(struct db *db, const Weir__Definition *row, struct db_stream *out)
{
    char name[sizeof(FIREHOSE_STREAM) + NAME_MAX_BYTES];
    (void)snprintf(name, sizeof(name), FIREHOSE_STREAM "%.128s", row->name);
    return strcmp(row->kind, "delivery") == 0 && db_stream_find(db, name, out);
}

/* Makes the image reload that stream, with its owner's tags. Controllers of 1.0.0 reach the same
 * state: the row stays as it is, and raise_revision() raises the metadata's version anyway. */
static void publish_tags(struct db *db, const Weir__Definition *row)
{
    struct db_stream stream;
    if (find_own_stream(db, row, &stream)) {
        db_stream_put(db, &stream);
    }
}

/* The stream can outlive its owner, whose tags must then still protect its records. */
static void keep_tags(struct db *db, const Weir__Definition *row, struct db_result *result)
{
    struct db_stream stream;
    if (!find_own_stream(db, row, &stream)) {
        return;
    }
    AUTO(free_settings) Weir__ClusterSettings *settings = db_settings_get(db);
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream.id);
    if (settings == NULL || attributes == NULL ||
        !definition_tags_inherit(db, stream.name, attributes)) {
        result->status = STATUS_NO_MEMORY;
    } else if (settings->command_version >= COMMAND_VERSION_6) {
        db_attributes_put(db, stream.id, attributes);
    } else {
        publish_tags(db, row);
    }
}

/* The tags in a Firehose stream's body may choose the team of its own stream. */
static bool teams_allow_body(struct db *db, const Weir__Definition *in, struct db_result *result)
{
    struct db_stream stream;
    if (!find_own_stream(db, in, &stream)) {
        return true;
    }
    AUTO(free_settings) Weir__ClusterSettings *settings = db_settings_get(db);
    AUTO(attributes_free) Weir__StreamAttributes *before = db_attributes_get(db, stream.id);
    AUTO(attributes_free) Weir__StreamAttributes *after = db_attributes_get(db, stream.id);
    if (settings == NULL || before == NULL || after == NULL ||
        !definition_tags_inherit(db, stream.name, before) ||
        !definition_tags_inherit_from(bytes_of(in->body.data, in->body.len), stream.name, after)) {
        result->status = STATUS_NO_MEMORY;
        return false;
    }
    return teams_allow_move(db, settings, team_of_stream(settings, stream.name, before),
                            team_of_stream(settings, stream.name, after), &stream, result);
}

/* Of a definition that is stored already, because a mapping's team follows from its body. */
static bool is_definition_within_share(struct db *db, const Weir__Definition *row,
                                       struct db_result *result)
{
    bool is_sql = strcmp(row->kind, "sql") == 0;
    const struct share_claim claim = {is_sql ? SHARED_SQL : SHARED_DELIVERIES,
                                      db_definition_count(db, row->kind), 0, DEFINITIONS_MAX,
                                      .name = row->name};
    return (!is_sql && strcmp(row->kind, SPEC_KIND) != 0) || teams_allow_share(db, claim, result);
}

static void create(struct db *db, Weir__Definition *in, struct db_result *result)
{
    AUTO(free_row) Weir__Definition *other = db_definition_find(db, in->kind, in->name);
    if (other != NULL) {
        command_refuse(result, STATUS_EXISTS, "there is a %s %s already", in->kind, in->name);
        return;
    }
    if (db_definition_count(db, in->kind) >= DEFINITIONS_MAX) {
        command_refuse(result, STATUS_LIMIT, "there are %d of kind %s: delete one first",
                       DEFINITIONS_MAX, in->kind);
        return;
    }
    if (!teams_allow_body(db, in, result)) {
        return;
    }
    Weir__Definition row = *in;
    row.id = db_lease_number_take(db);
    row.version = 1;
    row.run = archive_first_run(db);
    row.created_ms = row.changed_ms = db_meta(db)->time_ms;
    db_definition_put(db, &row);
    db_definition_body_put(db, row.id, row.version, bytes_of(in->body.data, in->body.len));
    if (!is_definition_within_share(db, &row, result)) {
        db_definition_delete(db, row.id);
        return;
    }
    publish_tags(db, &row);
    answer(db, &row, result);
}

/* ---- changes ---- */

/* Those of `in` replace those of their names; a value of no bytes removes one. The lists stay with
 * their messages: `merged` borrows from both, and has room for all. */
static size_t merge_secrets(const Weir__Definition *row, const Weir__Definition *in,
                            Weir__DefinitionSecret **merged)
{
    size_t count = 0;
    for (size_t i = 0; i < row->n_secrets; i++) {
        bool replaced = false;
        for (size_t j = 0; j < in->n_secrets; j++) {
            replaced |= strcmp(row->secrets[i]->name, in->secrets[j]->name) == 0;
        }
        if (!replaced) {
            merged[count++] = row->secrets[i];
        }
    }
    for (size_t j = 0; j < in->n_secrets; j++) {
        if (in->secrets[j]->value.len > 0) {
            merged[count++] = in->secrets[j];
        }
    }
    return count;
}

/* The tags in the body of an SQL application or a delivery may choose its team. The quotas of a team
 * of release 1.2 count neither, and that release lets them leave. */
static bool stays_in_team(struct db *db, const Weir__Definition *row, struct bytes body,
                          struct db_result *result)
{
    const enum arn_kind kind = strcmp(row->kind, "sql") == 0 ? ARN_SQL : ARN_DELIVERY;
    if (kind != ARN_SQL && strcmp(row->kind, SPEC_KIND) != 0) {
        return true;
    }
    AUTO(arena_release) struct arena arena = {0};
    AUTO(free_settings) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return false;
    }
    const Weir__Team *from = db_owner(db, settings, kind, row->name, &arena).team;
    return from == NULL || !from->counts_all ||
           teams_allow_move(db, settings, from,
                            db_owner_with_body(db, settings, kind, row->name, body, &arena).team,
                            NULL, result);
}

static void update(struct db *db, const Weir__Definition *row, const Weir__Definition *in,
                   struct db_result *result)
{
    Weir__DefinitionSecret *merged[2 * SECRETS_MAX];
    Weir__Definition next = *row;
    next.n_secrets = merge_secrets(row, in, merged);
    next.secrets = merged;
    if (next.n_secrets > SECRETS_MAX) {
        command_refuse(result, STATUS_LIMIT, "a definition has at most %d secrets", SECRETS_MAX);
        return;
    }
    if (in->body.len > 0) {
        if (!teams_allow_body(db, in, result) ||
            !stays_in_team(db, row, bytes_of(in->body.data, in->body.len), result)) {
            return;
        }
        next.version++;
        db_definition_body_put(db, row->id, next.version, bytes_of(in->body.data, in->body.len));
        if (next.version > VERSIONS_KEPT) {
            db_definition_bodies_forget(db, row->id, next.version - VERSIONS_KEPT);
        }
    }
    next.changed_ms = db_meta(db)->time_ms;
    db_definition_put(db, &next);
    publish_tags(db, &next);
    answer(db, &next, result);
}

/* Resets or deletes the leases of the application that runs the definition. One that has never run
 * has none. */
static bool change_leases(struct db *db, const Weir__DefinitionControl *in, bool rewind,
                          struct db_result *result)
{
    if (in->application[0] == '\0') {
        return true;
    }
    Weir__AppControl control = WEIR__APP_CONTROL__INIT;
    Weir__CmdAppControl body = WEIR__CMD_APP_CONTROL__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    control.action = rewind ? WEIR__APP_CONTROL__ACTION__RESET : WEIR__APP_CONTROL__ACTION__DELETE;
    control.application = in->application;
    control.position = in->position;
    control.force = true;
    body.control = &control;
    command.app_control = &body;
    struct db_result done = {0};
    command_app_control(db, &command, &done);
    buf_release(&done.body);
    if (done.status != STATUS_OK && done.status != STATUS_NOT_FOUND) {
        command_refuse(result, done.status, "%s", done.text);
        return false;
    }
    return true;
}

static void rewind_run(struct db *db, const Weir__DefinitionControl *in, Weir__Definition *row,
                       struct db_result *result)
{
    if (change_leases(db, in, true, result)) {
        row->run++;
        row->changed_ms = db_meta(db)->time_ms;
        db_definition_put(db, row);
        answer(db, row, result);
    }
}

/* Orders have their delivery's name. If they stayed, they would count against DEFINITIONS_MAX. */
static void delete_orders(struct db *db, const Weir__Definition *row)
{
    static const char *const kinds[] = {SPEC_RELEASE_KIND, SPEC_REDRIVE_KIND, SPEC_TEST_KIND};
    if (strcmp(row->kind, SPEC_KIND) != 0 || !command_has_reached(db, COMMAND_VERSION_6)) {
        return;
    }
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        AUTO(free_row) Weir__Definition *order = db_definition_find(db, kinds[i], row->name);
        if (order != NULL) {
            db_definition_delete(db, order->id);
        }
    }
}

/* What the flow's workers have learned: see apps/registry/memory.h. */
static void delete_memory(struct db *db, const Weir__Definition *row)
{
    static const struct {
        const char *flow, *memory;
    } kinds[] = {{SPEC_KIND, HISTORY_OF_DELIVERY},
                 {SPEC_KIND, UNITS_OF_DELIVERY},
                 {"sql", HISTORY_OF_SQL},
                 {"sql", UNITS_OF_SQL}};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        AUTO(free_row)
        Weir__Definition *memory =
            strcmp(row->kind, kinds[i].flow) == 0 && command_has_reached(db, COMMAND_VERSION_9)
                ? db_definition_find(db, kinds[i].memory, row->name)
                : NULL;
        if (memory != NULL) {
            db_definition_delete(db, memory->id);
        }
    }
}

static void delete_row(struct db *db, const Weir__DefinitionControl *in,
                       const Weir__Definition *row, struct db_result *result)
{
    if (strcmp(row->kind, TARGET_KIND) == 0 && archive_uses_target(db, row->name)) {
        command_refuse(result, STATUS_IN_USE,
                       "target %s holds the cluster's archive: run weirctl archive unset first",
                       row->name);
    } else if (change_leases(db, in, false, result)) {
        keep_tags(db, row, result);
        delete_orders(db, row);
        delete_memory(db, row);
        db_definition_delete(db, row->id);
        answer(db, row, result);
    }
}

static void change(struct db *db, const Weir__DefinitionControl *in, struct db_result *result)
{
    const Weir__Definition *wanted = in->definition;
    AUTO(free_row) Weir__Definition *row = db_definition_find(db, wanted->kind, wanted->name);
    if (row == NULL) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no %s definition named %s", wanted->kind,
                       wanted->name);
        return;
    }
    if (in->expected_version != 0 && in->expected_version != row->version) {
        command_refuse(result, STATUS_STALE, "%s %s is at version %u, not %u", row->kind, row->name,
                       row->version, in->expected_version);
        return;
    }
    switch ((unsigned)in->action) {
    case WEIR__DEFINITION_CONTROL__ACTION__UPDATE:
        update(db, row, wanted, result);
        break;
    case WEIR__DEFINITION_CONTROL__ACTION__PAUSE:
        row->paused = wanted->paused;
        row->changed_ms = db_meta(db)->time_ms;
        db_definition_put(db, row);
        answer(db, row, result);
        break;
    case WEIR__DEFINITION_CONTROL__ACTION__REWIND:
        rewind_run(db, in, row, result);
        break;
    case WEIR__DEFINITION_CONTROL__ACTION__DELETE:
        delete_row(db, in, row, result);
        break;
    default:
        command_refuse(result, STATUS_INVALID, "nothing that can be done with a definition");
    }
}

void command_definition(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__DefinitionControl *in = command->definition->control;
    if (is_good(in->definition, result)) {
        if (in->action == WEIR__DEFINITION_CONTROL__ACTION__CREATE) {
            create(db, in->definition, result);
        } else {
            change(db, in, result);
        }
    }
}
