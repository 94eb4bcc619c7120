/* The commands that make and delete applications. */
#include "apps/cli/stream/apps.h"

int app_print_changed(const struct program *program, const char *name, const char *what,
                      uint32_t count)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "application", name);
    json_number(&json, what, count);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_app_delete(struct program *program, const char *const *words)
{
    struct weir_error error;
    struct weir_apps *apps;
    struct weir_app_request request = {
        .action = WEIR_APP_DELETE, .application = words[0], .force = program->force};
    int code = EXIT_CODE_OK;
    if (group_takes_command(program, words, app_group_delete, &code)) {
        return code;
    }
    if (weir_app(program->client, &request, program->timeout_ms, &apps, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    weir_apps_free(apps);
    return program->json ? app_print_changed(program, words[0], "deleted", 1) : EXIT_CODE_OK;
}

int run_app_adopt(struct program *program, const char *const *words)
{
    struct weir_error error;
    struct weir_apps *apps;
    if (weir_app_adopt(program->client, words[0], words[1], program->timeout_ms, &apps, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    uint32_t count = apps->changed;
    weir_apps_free(apps);
    if (program->json) {
        return app_print_changed(program, words[1], "shards", count);
    }
    (void)printf("%s starts in %u %s at the checkpoints of %s\n", words[1], count,
                 count == 1 ? "shard" : "shards", words[0]);
    return EXIT_CODE_OK;
}
