#include "apps/cli/cluster/way_back.h"

#include <stdio.h>

#include "apps/status/upgrade.h"
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "client/admin/admin.h"

enum { OLDEST_NAMED = 8 };

/* By the version of commands that each release introduced. */
static const char *const releases[] = {"1.3", "2.0"};
_Static_assert(OLDEST_NAMED + sizeof(releases) / sizeof(releases[0]) == FORMAT_COMMAND + 1,
               "a new version of commands needs the number of its release");

static const char *formats_of(const Weir__UpgradeStatus *status)
{
    return status->reached < OLDEST_NAMED     ? "1.2 or earlier"
           : status->reached > FORMAT_COMMAND ? "after " WEIR_VERSION
                                              : releases[status->reached - OLDEST_NAMED];
}

static bool is_closed(const Weir__UpgradeStatus *status)
{
    return status->reached >= max_u64(status->newest, FORMAT_COMMAND);
}

static void print_breaks(const Weir__UpgradeStatus *status)
{
    if (status->stage == UPGRADE_STAGE(UNKNOWN)) {
        (void)printf("breaks: listed here once the active controller is upgraded; none takes "
                     "effect before the upgrade is finished\n");
    } else if (status->break_count == 0) {
        (void)printf("breaks: none affects this cluster's resources\n");
    }
    for (size_t i = 0; i < status->n_breaks; i++) {
        const Weir__UpgradeBreak *one = status->breaks[i];
        (void)printf("break: %s %s: %s\n", one->kind, one->name, one->text);
    }
    if (status->break_count > status->n_breaks) {
        (void)printf("breaks: %zu are not listed%s\n", status->break_count - status->n_breaks,
                     status->n_breaks == 0 ? ", because that needs weir:OperateCluster" : "");
    }
}

void way_back_print(const Weir__UpgradeStatus *status)
{
    if (is_closed(status)) {
        (void)printf(
            "going back: not possible, because the cluster writes the formats of release %s\n",
            formats_of(status));
        return;
    }
    print_breaks(status);
    for (size_t i = 0; i < status->n_remaining; i++) {
        (void)printf("not upgraded: %s\n", status->remaining[i]);
    }
    (void)printf("going back: possible to release %s until ", formats_of(status));
    if (status->n_holding > 0) {
        (void)printf("'weirctl upgrade finish', because controller-%u has hold-upgrade; new "
                     "features wait\n",
                     status->holding[0]);
    } else if (status->stage == UPGRADE_STAGE(ASKS)) {
        (void)printf("'weirctl upgrade finish'; new features wait\n");
    } else {
        (void)printf("the upgrade is finished, which happens by itself when all is upgraded, "
                     "unless a break is listed or a controller has hold-upgrade\n");
    }
}

void way_back_write(const Weir__UpgradeStatus *status, struct json *json)
{
    json_object_begin(json, "way_back");
    json_bool(json, "possible", !is_closed(status));
    json_string(json, "formats_of", formats_of(status));
    if (!is_closed(status)) {
        bool asks = status->n_holding > 0 || status->stage == UPGRADE_STAGE(ASKS);
        json_string(json, "ended_by", asks ? "finish" : "last_process");
    }
    json_object_end(json);
    json_array_begin(json, "not_upgraded");
    for (size_t i = 0; i < status->n_remaining; i++) {
        json_string(json, NULL, status->remaining[i]);
    }
    json_array_end(json);
    if (status->stage == UPGRADE_STAGE(UNKNOWN)) {
        return;
    }
    json_number(json, "break_count", status->break_count);
    json_array_begin(json, "breaks");
    for (size_t i = 0; i < status->n_breaks; i++) {
        json_object_begin(json, NULL);
        json_string(json, "code", status->breaks[i]->code);
        json_string(json, "kind", status->breaks[i]->kind);
        json_string(json, "name", status->breaks[i]->name);
        json_string(json, "text", status->breaks[i]->text);
        json_object_end(json);
    }
    json_array_end(json);
}

int run_upgrade_finish(struct program *program, const char *const *words)
{
    (void)words;
    Weir__Empty request = WEIR__EMPTY__INIT;
    const struct admin_question question = {
        .method = RPC_UPGRADE_FINISH, .body = &request.base, .changes = true};
    struct weir_error error;
    AUTO(arena_release) struct arena arena = {0};
    Weir__UpgradeStatus *status = NULL;
    if (admin_ask(program->client, &question, ADMIN_WAIT(program->timeout_ms, NULL, &error)) !=
            WEIR_OK ||
        upgrade_status_get(program->client, program->timeout_ms, &arena, &status, &error) !=
            WEIR_OK) {
        return program_error(program, &error);
    }
    if (!program->json) {
        (void)printf("the upgrade is finished: the cluster writes the formats of release %s\n",
                     formats_of(status));
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    way_back_write(status, &json);
    json_object_end(&json);
    return program_print_json(program, &json);
}
