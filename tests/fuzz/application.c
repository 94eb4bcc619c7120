/* JSON for AWS's API of SQL applications: as a template, a configuration, and an update of itself.
 * The code of what is accepted survives being stored. */
#include "lib/analytics/configuration.h"
#include "tests/fuzz/fuzz.h"

static void commit_and_reload(struct arena *arena, struct value **configuration)
{
    struct error error;
    struct configuration_sql sql;
    if (*configuration == NULL || configuration_commit(arena, configuration, &error) != STATUS_OK ||
        configuration_to_sql(arena, *configuration, &sql, &error) != STATUS_OK) {
        return;
    }
    struct bytes code = value_bytes(*configuration, "ApplicationCode");
    *configuration =
        configuration_load(arena, configuration_save(arena, *configuration, sql), sql.text);
    CHECK(arena->failed || bytes_equal(value_bytes(*configuration, "ApplicationCode"), code));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct error error;
    const struct value *tree = NULL;
    struct value *configuration = NULL;
    if (size > 0 && tree_read(&arena, bytes_of(data, size), &tree) == STATUS_OK) {
        if (configuration_from_template(&arena, tree, &configuration, &error) != STATUS_OK) {
            configuration = configuration_load(&arena, bytes_of(data, size), (struct bytes){0});
        }
        commit_and_reload(&arena, &configuration);
        const struct value *update = configuration_normalize(&arena, value_get(tree, "Then"));
        if (configuration_update(&arena, configuration, update, &error) == STATUS_OK) {
            commit_and_reload(&arena, &configuration);
        }
    }
    arena_release(&arena);
    return 0;
}
