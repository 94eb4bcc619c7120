#include "apps/cli/cluster/way_back.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "proto/schema/upgrade.pb-c.h"

/* By the version of commands that each release introduced. */
static const char *const releases[] = {[2] = "0.1", [3] = "0.2", [4] = "0.3", [5] = "1.0",
                                       [6] = "1.1", [7] = "1.2", [8] = "1.3", [9] = "2.0"};
_Static_assert(sizeof(releases) / sizeof(releases[0]) == FORMAT_COMMAND + 1,
               "a new version of commands needs the number of its release");

enum weir_status way_back_get(const struct program *program, struct way_back *out,
                              struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_UPGRADE_STATUS, &request.base, &weir__upgrade_status__descriptor,
                              &arena, NULL};
    enum weir_status status = admin_read(program->client, &read, program->timeout_ms, error);
    *out = (struct way_back){.end = WAY_BACK_LAST_CONTROLLER};
    if (status != WEIR_OK) {
        /* An active controller of 1.2 or earlier does not know the call, nor any newer format. */
        return status == WEIR_UNSUPPORTED ? WEIR_OK : status;
    }
    const Weir__UpgradeStatus *reply = read.reply;
    out->release = reply->reached <= FORMAT_COMMAND ? releases[reply->reached] : NULL;
    if (reply->reached >= max_u64(reply->newest, FORMAT_COMMAND)) {
        out->end = WAY_BACK_CLOSED;
    } else if (reply->n_holding > 0) {
        out->end = WAY_BACK_FINISH;
        out->controller = reply->holding[0];
    }
    return WEIR_OK;
}

void way_back_print(const struct way_back *way)
{
    char release[32] = "the active controller's release";
    if (way->release != NULL) {
        (void)snprintf(release, sizeof(release), "release %s", way->release);
    }
    switch (way->end) {
    case WAY_BACK_CLOSED:
        (void)printf("going back: not possible, because the cluster writes the formats of %s\n",
                     release);
        break;
    case WAY_BACK_LAST_CONTROLLER:
        (void)printf("going back: possible to %s until the last controller is upgraded, unless an "
                     "upgraded controller has hold-upgrade\n",
                     release);
        break;
    case WAY_BACK_FINISH:
        (void)printf("going back: possible to %s until 'weirctl upgrade finish', because "
                     "controller-%u has hold-upgrade; new features wait\n",
                     release, way->controller);
        break;
    }
}

void way_back_write(const struct way_back *way, struct json *json)
{
    json_object_begin(json, "way_back");
    json_bool(json, "possible", way->end != WAY_BACK_CLOSED);
    if (way->release != NULL) {
        json_string(json, "formats_of", way->release);
    }
    if (way->end != WAY_BACK_CLOSED) {
        json_string(json, "ended_by", way->end == WAY_BACK_FINISH ? "finish" : "last_controller");
    }
    json_object_end(json);
}

int run_upgrade_finish(struct program *program, const char *const *words)
{
    (void)words;
    Weir__Empty request = WEIR__EMPTY__INIT;
    const struct admin_question question = {
        .method = RPC_UPGRADE_FINISH, .body = &request.base, .changes = true};
    struct weir_error error;
    struct way_back way;
    if (admin_ask(program->client, &question, ADMIN_WAIT(program->timeout_ms, NULL, &error)) !=
            WEIR_OK ||
        way_back_get(program, &way, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (!program->json) {
        (void)printf("the upgrade is finished: the cluster writes the formats of release %s\n",
                     way.release != NULL ? way.release : "?");
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    way_back_write(&way, &json);
    json_object_end(&json);
    return program_print_json(program, &json);
}
