/* The commands that change the archive, and what is archived. */
#include "apps/cli/archive/change.h"

#include "apps/cli/archive/recovery_key.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/whole.h"
#include "lib/archive/location.h"
#include "proto/schema/archive_rules.h"

enum { SECOND_MS = 1000, HOUR_MS = 3600 * 1000 };

/* `done` is the field that tells programs so. */
static int control_with(struct program *program, const struct weir_archive_change *change,
                        const Weir__ArchiveSettings *more, const char *done)
{
    struct weir_error error;
    if (admin_archive_control(program->client, change, more, program->timeout_ms, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    if (!program->json) {
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_bool(&json, done, true);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int control(struct program *program, const struct weir_archive_change *change,
                   const char *done)
{
    return control_with(program, change, NULL, done);
}

/* In milliseconds; 0 if the option is not given. */
static uint64_t period(struct values *values, const char *option, uint64_t bare_ms, uint64_t low_ms,
                       uint64_t high_ms)
{
    const char *text = values_text(values, option);
    uint64_t ms = 0;
    struct error bad = {0};
    bool is_good =
        text == NULL || args_period(text, option, bare_ms, low_ms, high_ms, &ms, &bad) == STATUS_OK;
    values_require(values, is_good, "%s", bad.text);
    return ms;
}

static void read_coverage(struct values *values, struct weir_archive_change *change)
{
    bool is_all = values_text(values, "--all") != NULL;
    bool ends_all = values_text(values, "--no-all") != NULL;
    change->allow_clear = values_text(values, "--allow-clear") != NULL;
    change->accept_loss = values->program->accept_loss;
    values_exclusive(values, "--all", "--no-all");
    values_exclusive(values, "--allow-clear", "--no-all");
    values_require(values, ends_all || !change->accept_loss, "--accept-loss needs --no-all");
    if (is_all || ends_all || change->allow_clear) {
        change->action = ends_all ? WEIR_ARCHIVE_SET_NOT_ALL : WEIR_ARCHIVE_SET_ALL;
    }
}

void archive_read_settings(struct values *values, struct archive_location *location,
                           Weir__ArchiveSettings *out)
{
    const char *limit = values_text(values, "--max-behind");
    out->max_behind_ms =
        limit != NULL && strcmp(limit, "off") == 0 ? ARCHIVE_MAX_BEHIND_OFF
        : limit != NULL && strcmp(limit, "auto") == 0
            ? ARCHIVE_MAX_BEHIND_AUTO
            : period(values, "--max-behind", SECOND_MS, SECOND_MS, ARCHIVE_KEEP_MS_MAX);
    struct error bad = {0};
    enum status status = archive_location_read(values_text(values, "--bucket"),
                                               values_text(values, "--prefix"), location, &bad);
    values_require(values, status == STATUS_OK, "%s", bad.text);
    out->target = admin_text(values_text(values, "--target"));
    out->bucket = location->bucket;
    out->prefix = location->prefix;
    out->lag_ms = period(values, "--lag", SECOND_MS, ARCHIVE_LAG_MS_MIN, ARCHIVE_LAG_MS_MAX);
    out->keep_ms = period(values, "--keep", HOUR_MS, ARCHIVE_KEEP_MS_MIN, ARCHIVE_KEEP_MS_MAX);
}

int run_archive_set(struct program *program, const char *const *words)
{
    (void)words;
    struct values values = {.program = program};
    struct archive_location location;
    Weir__ArchiveSettings given = WEIR__ARCHIVE_SETTINGS__INIT;
    archive_read_settings(&values, &location, &given);
    uint64_t max_behind_ms = given.max_behind_ms;
    struct weir_archive_change change = {.action = WEIR_ARCHIVE_SET,
                                         .target = values_text(&values, "--target"),
                                         .bucket = location.bucket,
                                         .prefix = location.prefix,
                                         .lag_ms = given.lag_ms,
                                         .keep_ms = given.keep_ms};
    read_coverage(&values, &change);
    values_require(&values,
                   change.action != WEIR_ARCHIVE_SET || change.target != NULL ||
                       location.bucket[0] != '\0' || location.prefix[0] != '\0' ||
                       change.lag_ms != 0 || change.keep_ms != 0 || max_behind_ms != 0 ||
                       recovery_has_options(program),
                   "nothing to set: name a target with --target, or a setting to change");
    int code = values_finish(&values);
    AUTO(recovery_change_release) struct recovery_change recovery = {0};
    Weir__ArchiveSettings more = WEIR__ARCHIVE_SETTINGS__INIT;
    more.max_behind_ms = max_behind_ms;
    code = code == EXIT_CODE_OK ? recovery_change_read(program, &recovery, &more) : code;
    code = code == EXIT_CODE_OK ? control_with(program, &change, &more, "set") : code;
    if (code == EXIT_CODE_OK) {
        recovery_change_advise(&recovery);
    }
    return code;
}

int run_archive_unset(struct program *program, const char *const *words)
{
    (void)words;
    return control(program, &(struct weir_archive_change){.action = WEIR_ARCHIVE_UNSET}, "unset");
}

int run_archive_reinitialize(struct program *program, const char *const *words)
{
    (void)words;
    const struct weir_archive_change change = {.action = WEIR_ARCHIVE_REINITIALIZE,
                                               .accept_loss = program->accept_loss};
    return control(program, &change, "reinitialized");
}

int run_archive_adopt(struct program *program, const char *const *words)
{
    (void)words;
    if (!program_confirm(
            program,
            "This cluster will delete objects that the original one needs, and stop that one if it returns. "
            "Is the original gone for good?")) {
        return EXIT_CODE_FAILED;
    }
    const struct weir_archive_change change = {.action = WEIR_ARCHIVE_ADOPT,
                                               .accept_loss = program->accept_loss};
    return control(program, &change, "adopted");
}

int run_archive_restore_zones(struct program *program, const char *const *words)
{
    (void)words;
    return control(program, &(struct weir_archive_change){.action = WEIR_ARCHIVE_ALLOW_FEWER_ZONES},
                   "allowed");
}

int run_stream_archive(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    bool is_off = values_text(&values, "--off") != NULL;
    values_exclusive(&values, "--off", "--local");
    values_exclusive(&values, "--off", "--allow-clear");
    values_require(&values, is_off || !program->accept_loss, "--accept-loss needs --off");
    uint64_t local_ms = period(&values, "--local", HOUR_MS,
                               (uint64_t)ARCHIVE_LOCAL_S_MIN * SECOND_MS, (uint64_t)8760 * HOUR_MS);
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    const struct weir_archive_change change = {
        .action = is_off ? WEIR_ARCHIVE_STREAM_OFF : WEIR_ARCHIVE_STREAM_ON,
        .stream = words[0],
        .local_s = (uint32_t)((local_ms + SECOND_MS - 1) / SECOND_MS),
        .allow_clear = values_text(&values, "--allow-clear") != NULL,
        .accept_loss = program->accept_loss};
    struct weir_error error;
    if (weir_archive_control(program->client, &change, program->timeout_ms, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    return program_changed(program, words[0], true);
}
