/* weirctl site switch. The controllers carry the switch out; this command begins it and follows it. */
#include <stdio.h>

#include "apps/cli/common/program.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/random.h"
#include "client/admin/admin.h"
#include "lib/archive/handover.h"
#include "proto/schema/archive.pb-c.h"
#include "proto/schema/site_rules.h"

enum {
    SWITCH_POLL_MS = 100,
    SWITCH_CLAIM_MS = 60000, /* the command waits so long for the claim */
};

struct switching {
    struct program *program;
    Weir__SiteSwitch request;
    Weir__SiteHandover__Stage shown;
    uint64_t shown_ms; /* steady */
};

static void switch_show_stage(struct switching *s, Weir__SiteHandover__Stage stage)
{
    static const char *const texts[] = {
        [SITE_HANDOVER(PAUSING)] = "pausing deliveries and subscribers",
        [SITE_HANDOVER(DRAINING)] = "writes are paused; consumers store their positions",
        [SITE_HANDOVER(FROZEN)] = "uploading the last records",
        [SITE_HANDOVER(SAVING)] = "uploading the final state",
        [SITE_HANDOVER(HANDED)] = "handing the cluster over"};
    while (s->shown < stage && s->shown < SITE_HANDOVER(HANDED)) {
        s->shown++;
        s->shown_ms = clock_steady_ms();
        if (!s->program->json) {
            (void)printf("%s\n", texts[s->shown]);
            (void)fflush(stdout);
        }
    }
}

static int switch_show_success(const struct switching *s)
{
    if (s->program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "handed_over_to", s->request.to);
        json_object_end(&json);
        return program_print_json(s->program, &json);
    }
    (void)printf("site %s has everything, and is taking over: weirctl site status there shows when "
                 "it is the primary.\nThen make this site its standby with weirctl site follow.\n",
                 s->request.to);
    return EXIT_CODE_OK;
}

/* False: it is still under way. A profile that names both sites may have reached the next primary. */
static bool switch_has_ended(struct switching *s, const Weir__Site *site, int *out_code)
{
    const Weir__SiteHandover *handover = site != NULL ? site->handover : NULL;
    bool is_ours = handover != NULL && handover->id == s->request.id;
    if ((site != NULL && site->arrival == s->request.id) ||
        (is_ours && handover->stage == SITE_HANDOVER(HANDED) &&
         site->fence == SITE_FENCE(REPLACED))) {
        switch_show_stage(s, SITE_HANDOVER(HANDED));
        *out_code = switch_show_success(s);
        return true;
    }
    if (!is_ours || handover->stage == SITE_HANDOVER(NONE)) {
        *out_code =
            program_fail(s->program, WEIR_UNAVAILABLE,
                         "the switch is given up, and this site goes on as before: %s",
                         is_ours ? handover_failure_text((enum handover_failure)handover->failure)
                                 : "another switch or a fence came first");
        return true;
    }
    switch_show_stage(s, handover->stage);
    if (s->shown == SITE_HANDOVER(HANDED) && clock_steady_ms() > s->shown_ms + SWITCH_CLAIM_MS) {
        *out_code = program_fail(
            s->program, WEIR_TIMEOUT,
            "this site has stopped for good, but cannot write its claim to the store. It keeps "
            "trying. The archive has everything, so weirctl site takeover at %s loses nothing",
            s->request.to);
        return true;
    }
    return false;
}

static int switch_follow(struct switching *s)
{
    for (;; clock_sleep_ms(SWITCH_POLL_MS)) {
        AUTO(arena_release) struct arena arena = {0};
        Weir__Empty empty = WEIR__EMPTY__INIT;
        struct admin_read call = {RPC_ARCHIVE_STATUS, &empty.base,
                                  &weir__archive_status__descriptor, &arena, NULL};
        struct weir_error error;
        if (admin_read(s->program->client, &call, s->program->timeout_ms, &error) != WEIR_OK) {
            return program_fail(s->program, error.status,
                                "the outcome of the switch is not known: see weirctl site status "
                                "at both sites (%s)",
                                error.text);
        }
        int code = EXIT_CODE_OK;
        if (switch_has_ended(s, ((const Weir__ArchiveStatus *)call.reply)->site, &code)) {
            return code;
        }
    }
}

int run_site_switch(struct program *program, const char *const *words)
{
    struct switching s = {.program = program, .request = WEIR__SITE_SWITCH__INIT};
    s.request.id = random_u64() | 1;
    s.request.to = (char *)(uintptr_t)words[0];
    s.request.accept_loss = program->accept_loss;
    AUTO(arena_release) struct arena arena = {0};
    struct admin_read call = {RPC_SITE_SWITCH, &s.request.base, &weir__empty__descriptor, &arena,
                              NULL};
    struct weir_error error;
    return admin_read(program->client, &call, program->timeout_ms, &error) == WEIR_OK
               ? switch_follow(&s)
               : program_error(program, &error);
}
