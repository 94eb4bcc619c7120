#include "controller/active/definitions/sql_rules.h"

#include "base/cleanup.h"
#include "base/formats.h"
#include "base/json_reader.h"
#include "base/json_tree.h"
#include "controller/active/definitions/definitions.h"
#include "lib/analytics/fence.h"
#include "lib/delivery/spec/history.h"
#include "proto/schema/command_version.h"

/* NULL: it is no JSON. */
static const struct node *sql_json(struct bytes text, struct arena *arena)
{
    const struct node *tree = NULL;
    return node_parse(arena, text, JSON_DEPTH_MAX, &tree, &(struct error){0}) == STATUS_OK ? tree
                                                                                           : NULL;
}

static struct bytes sql_member(const struct node *object, const char *name)
{
    const struct node *member = node_get(object, name);
    return member != NULL ? member->text : bytes_of("", 0);
}

static uint64_t sql_number(const struct node *object, const char *name, struct arena *arena)
{
    const uint8_t *text = arena_copy(arena, sql_member(object, name)).data;
    return text != NULL ? strtoull((const char *)text, NULL, 10) : 0;
}

static bool has_old_sql(const struct node *body, struct arena *arena)
{
    return sql_member(body, "sql").size > 0 &&
           sql_number(body, "revision", arena) < FORMAT_SQL_RULES;
}

static bool only_corrects(const struct controller *c, const Weir__DefinitionControl *in,
                          const struct node *body, struct arena *arena)
{
    const struct node *old =
        sql_json(definition_body(c, SQL_KIND, in->definition->name, arena, NULL), arena);
    return in->action == WEIR__DEFINITION_CONTROL__ACTION__UPDATE && in->expected_version != 0 &&
           in->definition->n_secrets == 0 && has_old_sql(old, arena) &&
           bytes_equal(sql_without_fence(sql_member(old, "sql")),
                       sql_without_fence(sql_member(body, "sql"))) &&
           bytes_equal(sql_member(old, "api"), sql_member(body, "api")) &&
           bytes_equal(sql_member(old, "registry"), sql_member(body, "registry"));
}

/* The weirctl of 1.3 writes a definition back without the members that it does not know. Later ones
 * always write "clock_resets". */
static bool drops_dialect(const struct controller *c, const Weir__DefinitionControl *in,
                          const struct node *body, struct arena *arena)
{
    const struct node *old =
        sql_json(definition_body(c, SQL_KIND, in->definition->name, arena, NULL), arena);
    return in->action == WEIR__DEFINITION_CONTROL__ACTION__UPDATE &&
           sql_member(body, "clock_resets").size == 0 &&
           (sql_member(old, "forms").size | sql_number(old, "keeps_standard", arena) |
            sql_number(old, "is_old_text", arena) | sql_number(old, "clock_resets", arena)) != 0 &&
           bytes_equal(sql_member(old, "sql"), sql_member(body, "sql"));
}

/* What workers have learned from a flow's records decides nothing about where records go. Before version 9,
 * it would not be deleted with its flow. */
static bool only_remembers(struct controller *c, const Weir__DefinitionControl *in)
{
    const char *kind = history_owner_kind(in->definition->kind);
    Weir__Definition *owner = kind ? db_definition_find(c->db, kind, in->definition->name) : NULL;
    const bool has_owner = owner != NULL;
    weir__definition__free_unpacked(owner, NULL);
    return has_owner && command_version_is_known(c, COMMAND_VERSION_9) &&
           (in->action == WEIR__DEFINITION_CONTROL__ACTION__CREATE ||
            in->action == WEIR__DEFINITION_CONTROL__ACTION__UPDATE) &&
           in->definition->n_secrets == 0 && in->application[0] == '\0';
}

enum status sql_rules_check(struct controller *c, enum rpc_role caller,
                            const Weir__DefinitionControl *in, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Definition *row = in->definition;
    const struct node *body = strcmp(row->kind, SQL_KIND) == 0 && row->body.len > 0
                                  ? sql_json(bytes_of(row->body.data, row->body.len), &arena)
                                  : NULL;
    const bool is_newest = sql_number(body, "revision", &arena) >= FORMAT_SQL_RULES;
    if (caller == RPC_ROLE_WORKER && !only_remembers(c, in) &&
        !(is_newest && only_corrects(c, in, body, &arena))) {
        return error_set(error, STATUS_DENIED, "workers do not change definitions");
    }
    if (is_newest && drops_dialect(c, in, body, &arena)) {
        return error_set(
            error, STATUS_UNSUPPORTED,
            "this would change the application's dialect, its limits or the form of its outputs: use the weirctl of 2.0");
    }
    if (is_newest && !command_version_is_known(c, COMMAND_VERSION_9)) {
        return error_set(
            error, STATUS_UNSUPPORTED,
            "new SQL gets rules that workers of 1.3 cannot run: first run weirctl upgrade finish, or store it with the weirctl of 1.3");
    }
    return arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : STATUS_OK;
}

enum rules_verdict sql_rules_verdict(const struct controller *c, const Weir__Definition *row,
                                     struct arena *arena, struct bytes *out_obstacle)
{
    const struct node *newest = NULL;
    uint64_t newest_ms = UINT64_MAX;
    struct worker_report from;
    for (size_t at = 0; definitions_next_report(c, row->id, &at, &from);) {
        const struct node *report = sql_json(from.body, arena);
        if (from.age_ms < newest_ms && sql_number(report, "judged", arena) == row->version) {
            newest = report;
            newest_ms = from.age_ms;
        }
    }
    *out_obstacle = sql_member(newest, "obstacle");
    const uint64_t verdict = sql_number(newest, "verdict", arena);
    return verdict <= VERDICT_HELD ? (enum rules_verdict)verdict : VERDICT_UNKNOWN;
}

bool sql_rules_are_old(const struct controller *c, const char *name, struct arena *arena)
{
    return has_old_sql(sql_json(definition_body(c, SQL_KIND, name, arena, NULL), arena), arena);
}

bool sql_count_tasks(const struct controller *c, uint64_t definition, uint64_t *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct worker_report from, newest = {.age_ms = UINT64_MAX};
    for (size_t at = 0; definitions_next_report(c, definition, &at, &from);) {
        newest = from.age_ms < newest.age_ms ? from : newest;
    }
    const struct node *report = newest.body.size == 0 ? NULL : sql_json(newest.body, &arena);
    const struct node *tasks = node_get(report, "tasks");
    *out = 0;
    NODE_FOR_EACH(task, tasks)
    {
        *out += sql_member(task, "worker").size > 0;
    }
    return report != NULL;
}
