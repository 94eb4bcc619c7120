/* What the commands about applications do with a Kafka group. */
#include <inttypes.h>

#include "apps/cli/stream/apps.h"
#include "apps/status/groups.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"

/* ---- which is meant ---- */

static bool has_option(const struct program *program, const char *option)
{
    return args_given(&program->args, option, 0) != NULL;
}

/* An application has precedence, also if the caller may not know whether there is one. */
static bool is_application(struct program *program, const char *name)
{
    const struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = name};
    struct weir_apps *apps = NULL;
    enum weir_status status = weir_app(program->client, &request, program->timeout_ms, &apps, NULL);
    if (status == WEIR_NOT_FOUND || status == WEIR_INVALID) {
        return false;
    }
    weir_apps_free(apps);
    (void)program_fail(program, WEIR_OK, "note: for the Kafka group of this name, add --kafka");
    return true;
}

bool group_takes_command(struct program *program, const char *const *words,
                         int (*run)(struct program *program, const char *const *words),
                         int *out_code)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct probe probe = app_probe(program);
    const Weir__KafkaGroupReply *found = NULL;
    struct weir_error error;
    if (!has_option(program, "--kafka") && !has_option(program, "--partition")) {
        enum weir_status status =
            groups_read(&probe, GROUP_ACTION(FIND), words[0], &arena, &found, &error);
        if (status == WEIR_UNAVAILABLE || status == WEIR_TIMEOUT) {
            *out_code = program_error(program, &error);
            return true;
        }
        if (status != WEIR_OK || found->n_positions == 0 || is_application(program, words[0])) {
            return false;
        }
    }
    *out_code = run(program, words);
    return true;
}

/* ---- changes ---- */

static int take_places(const struct program *program, struct group_change *change, uint32_t room[2])
{
    const char *partition = args_given(&program->args, "--partition", 0);
    uint64_t number = 0;
    struct error bad;
    if (partition != NULL &&
        args_number(partition, "--partition", 0, INT32_MAX, &number, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    room[0] = (uint32_t)number;
    change->partition = partition != NULL ? &room[0] : NULL;
    return app_take_shard(program, &room[1], &change->shard);
}

static int print_skipped_offset(const struct program *program, const struct description *d,
                                const struct reset_plan *plan)
{
    const struct reset_move *move = plan->moves;
    char shard[WEIR_SHARD_ID_BYTES], number[WEIR_SEQUENCE_NUMBER_BYTES];
    struct json json = {0};
    weir_shard_id(move->shard, shard);
    weir_sequence_number(&plan->skipped_record, number);
    if (!program->json) {
        (void)printf("%s record %s (offset %" PRIu64 " in partition %u of %s)\n",
                     has_option(program, "--dry-run") ? "this would skip" : "skipped", number,
                     move->to.offset - 1, move->partition, move->stream);
        return EXIT_CODE_OK;
    }
    json_object_begin(&json, NULL);
    json_string(&json, "application", description_name(d));
    json_bool(&json, "dry_run", has_option(program, "--dry-run"));
    json_string(&json, "stream", move->stream);
    json_string(&json, "shard", shard);
    json_number(&json, "partition", move->partition);
    json_string(&json, "sequence_number", number);
    json_number(&json, "offset", move->to.offset - 1);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int print_changed_group(const struct program *program, const struct description *d,
                               const struct group_change *change, const struct reset_plan *plan)
{
    if (change->action == GROUP_SKIP) {
        return print_skipped_offset(program, d, plan);
    }
    if (has_option(program, "--dry-run")) {
        return app_print_plan(program, description_name(d), plan);
    }
    if (program->json) {
        return app_print_changed(program, description_name(d),
                                 change->action == GROUP_REMOVE ? "shards_removed" : "shards_reset",
                                 (uint32_t)plan->count);
    }
    if (change->action != GROUP_REMOVE) {
        (void)printf(plan->count == 1 ? "%zu partition begins again\n"
                                      : "%zu partitions begin again\n",
                     plan->count);
    }
    return EXIT_CODE_OK;
}

/* Members would not notice a new offset, and would overwrite it. So Kafka refuses that, too. */
static int change_group(struct program *program, const char *name, struct group_change change)
{
    AUTO(description_release) struct description d = {0};
    AUTO(reset_plan_release) struct reset_plan plan = {0};
    const bool removes = change.action == GROUP_REMOVE;
    struct probe probe = app_probe(program);
    struct weir_error error;
    char effect[APP_EFFECT_BYTES];
    uint32_t room[2];
    int code = take_places(program, &change, room);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (description_of_group(&probe, name, &d, &error) != WEIR_OK ||
        group_plan_make(&probe, &d, &change, &plan, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (has_option(program, "--dry-run")) {
        return print_changed_group(program, &d, &change, &plan);
    }
    if (!removes && d.worker_count > 0) {
        (void)group_refuse_members(name, &error);
        return program_error(program, &error);
    }
    app_write_effect(&plan, effect);
    if (!removes &&
        !program_confirm(program, "Move the offsets of Kafka group %s (%s)?", d.app.name, effect)) {
        return EXIT_CODE_FAILED;
    }
    probe = app_probe(program); /* the question has put the deadline off */
    return group_plan_apply(&probe, &d, &plan, removes, &error) == WEIR_OK
               ? print_changed_group(program, &d, &change, &plan)
               : program_error(program, &error);
}

int app_group_reset(struct program *program, const char *const *words)
{
    struct group_change change = {.action = GROUP_RESET, .stream = program->stream};
    int code = app_take_place(program, &change.place);
    return code == EXIT_CODE_OK ? change_group(program, words[0], change) : code;
}

int app_group_skip(struct program *program, const char *const *words)
{
    return change_group(program, words[0],
                        (struct group_change){.action = GROUP_SKIP, .stream = program->stream});
}

int app_group_remove_stream(struct program *program, const char *const *words)
{
    return change_group(program, words[0],
                        (struct group_change){.action = GROUP_REMOVE, .stream = words[1]});
}

int app_group_undo(struct program *program, const char *const *words)
{
    struct group_change change = {.action = GROUP_UNDO};
    int code = app_take_since(program, &change.place);
    return code == EXIT_CODE_OK ? change_group(program, words[0], change) : code;
}

int app_group_delete(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct probe probe = app_probe(program);
    const Weir__KafkaGroupReply *reply = NULL;
    struct weir_error error;
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = GROUP_ACTION(DELETE);
    call.group = admin_text(words[0]);
    call.force = program->force;
    if (groups_ask(&probe, &call, &arena, &reply, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    return program->json ? app_print_changed(program, words[0], "deleted", 1) : EXIT_CODE_OK;
}
