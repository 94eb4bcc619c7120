/* Controllers of 1.3 and of today must compute the same rows from a command of the site.
 *
 * This search takes every action in every state that any order of the actions reaches, so it includes
 * commands that arrive late or twice. site_1.3.txt is its output with the sources of release 1.3. A
 * line sums up one action in all states that look alike: what they become, and a checksum of the
 * settings and events. An action that changes nothing in any of them has no line. */
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "lib/archive/role.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"
#include "tests/support/site_rig.h"
#include "tests/support/test.h"

#define ACTION(name) WEIR__CMD_SITE__ACTION__##name

enum { STATES_MAX = 4096, GROUPS_MAX = 128, NAME_BYTES = 64, LINE_BYTES = 256 };
enum { OWN_LINE = 0x11, NEXT_LINE = 0x22, OTHER_LINE = 0x33, START_ID = 5, SWITCH_ID = NEXT_LINE };

/* What other commands do to the site. */
enum other { SITE_COMMAND, RESTART, SET, UNSET, ADOPT, RESTORE, RESTORE_FOR_START };

static const struct action {
    const char *name;
    Weir__CmdSite__Action action;
    int from, to; /* fences, or stages of a switch */
    int kind, step;
    bool variant; /* the name says which */
    enum other other;
} actions[] = {
    {"none", .action = ACTION(NONE)},
    {"begin", .action = ACTION(BEGIN)},
    {"begin-other-line", ACTION(BEGIN), .variant = true},
    {"outlive", .action = ACTION(OUTLIVE)},
    {"replace", .action = ACTION(REPLACE)},
    {"replace-without-ends", ACTION(REPLACE), .variant = true},
    {"announce", .action = ACTION(ANNOUNCE)},
    {"override", .action = ACTION(OVERRIDE)},
    {"finalize", .action = ACTION(FINALIZE)},
    {"open-to-behind", ACTION(FENCE), .from = SITE_FENCE(OPEN), .to = SITE_FENCE(BEHIND)},
    {"behind-to-open", ACTION(FENCE), .from = SITE_FENCE(BEHIND), .to = SITE_FENCE(OPEN)},
    {"starting-to-open", ACTION(FENCE), .from = SITE_FENCE(STARTING), .to = SITE_FENCE(OPEN)},
    {"starting-to-behind", ACTION(FENCE), .from = SITE_FENCE(STARTING), .to = SITE_FENCE(BEHIND)},
    {"tell", .action = ACTION(TELL)},
    {"acknowledge", .action = ACTION(ACKNOWLEDGE)},
    {"switch", ACTION(HAND_OVER), .to = 1},
    {"switch-other-id", ACTION(HAND_OVER), .to = 1, .variant = true},
    {"switch-drains", ACTION(HAND_OVER), .from = 1, .to = 2},
    {"switch-freezes", ACTION(HAND_OVER), .from = 2, .to = 3},
    {"switch-saves", ACTION(HAND_OVER), .from = 3, .to = 4},
    {"switch-hands", ACTION(HAND_OVER), .from = 4, .to = 5},
    {"switch-fails-1", ACTION(HAND_OVER), .from = 1},
    {"switch-fails-2", ACTION(HAND_OVER), .from = 2},
    {"switch-fails-3", ACTION(HAND_OVER), .from = 3},
    {"switch-fails-4", ACTION(HAND_OVER), .from = 4},
    {"switch-fails-5", ACTION(HAND_OVER), .from = 5},
    {"arrive", .action = ACTION(ARRIVE)},
    {"follow", .action = ACTION(FOLLOW)},
    {"found", .action = ACTION(FOUND)},
    {"found-then-takeover", ACTION(FOUND), .variant = true},
    {"ask-follow", ACTION(ASK), .kind = START_KIND(FOLLOW)},
    {"ask-follow-then-takeover", ACTION(ASK), .kind = START_KIND(FOLLOW), .variant = true},
    {"ask-takeover", ACTION(ASK), .kind = START_KIND(TAKEOVER)},
    {"ask-planned", ACTION(ASK), .kind = START_KIND(TAKEOVER), .step = START_STEP(NUMBERED)},
    {"ask-drill", ACTION(ASK), .kind = START_KIND(DRILL)},
    {"number", ACTION(ADVANCE), .step = START_STEP(NUMBERED)},
    {"choose", ACTION(ADVANCE), .step = START_STEP(CHOSEN)},
    {"choose-other-line", ACTION(ADVANCE), .step = START_STEP(CHOSEN), .variant = true},
    {"decide", ACTION(ADVANCE), .step = START_STEP(DECIDED)},
    {"decide-other-id", ACTION(ADVANCE), .step = START_STEP(DECIDED), .variant = true},
    {"settle", .action = ACTION(SETTLE)},
    {"ends", .action = ACTION(ENDS)},
    {"drilled", .action = ACTION(DRILLED)},
    {"cleaned", .action = ACTION(CLEANED)},
    {"restart", .other = RESTART},
    {"set-archive", .other = SET},
    {"unset-archive", .other = UNSET},
    {"adopt", .other = ADOPT},
    {"restore", .other = RESTORE},
    {"restore-takeover", .kind = START_KIND(TAKEOVER), .other = RESTORE_FOR_START},
    {"restore-planned", .kind = START_KIND(TAKEOVER), .variant = true, .other = RESTORE_FOR_START},
    {"restore-drill", .kind = START_KIND(DRILL), .other = RESTORE_FOR_START},
};

enum { ACTIONS = sizeof(actions) / sizeof(actions[0]) };

static struct {
    Weir__ClusterSettings *state[STATES_MAX];
    uint64_t key[STATES_MAX];
    size_t state_count, group_count;
    struct group {
        char name[NAME_BYTES];
        struct {
            uint32_t sum;
            char results[LINE_BYTES / 2];
        } of[ACTIONS];
    } group[GROUPS_MAX];
} search;

/* ---- the actions ---- */

static Weir__SiteStart start_of(const struct action *a, const Weir__SiteStart *next)
{
    static char name[] = "b", target[] = "store";
    static Weir__SiteHome home = WEIR__SITE_HOME__INIT;
    home.name = name;
    home.target = target;
    home.drill_line = OTHER_LINE;
    Weir__SiteStart start = WEIR__SITE_START__INIT;
    if (a->action == ACTION(ADVANCE) && next != NULL) {
        start = *next;
    } else {
        start.kind = (Weir__SiteStart__Kind)a->kind;
        start.then_takes_over = a->variant && a->kind == START_KIND(FOLLOW);
        start.is_planned = a->kind == START_KIND(TAKEOVER) && (a->variant || a->step != 0);
    }
    start.step = (Weir__SiteStart__Step)a->step;
    start.line = a->variant && a->step == START_STEP(CHOSEN) ? OTHER_LINE : NEXT_LINE;
    start.id = a->variant && a->step == START_STEP(DECIDED) ? START_ID + 1 : START_ID;
    start.asked_ms = 1000;
    start.claim_number = 4;
    start.home = &home;
    start.target = site_rig_target();
    return start;
}

static void command(Weir__ClusterSettings **settings, const struct action *a,
                    Weir__SiteStart *start)
{
    static char to[] = "b", event[] = "something came back empty", *events[] = {event};
    Weir__CmdSite in = WEIR__CMD_SITE__INIT;
    Weir__FoundClaim claim = WEIR__FOUND_CLAIM__INIT;
    Weir__ClaimContent content = WEIR__CLAIM_CONTENT__INIT;
    Weir__SiteHandover handover = WEIR__SITE_HANDOVER__INIT;
    Weir__SiteDrill drill = WEIR__SITE_DRILL__INIT;
    const Weir__ArchiveSettings *archive = (*settings)->archive;
    in.action = a->action;
    in.line =
        a->action == ACTION(BEGIN) && !a->variant && archive != NULL ? archive->line : OTHER_LINE;
    in.highest_number = claim.number = 7;
    claim.line = OTHER_LINE;
    content.time_ms = 2000;
    content.lacks_ends = a->variant;
    handover.id = SWITCH_ID + a->variant;
    handover.to = to;
    if (a->action == ACTION(FENCE)) {
        in.from = (Weir__Site__Fence)a->from;
        in.to = (Weir__Site__Fence)a->to;
    } else {
        in.from_stage = (Weir__SiteHandover__Stage)a->from;
        handover.stage = (Weir__SiteHandover__Stage)a->to;
        handover.failure = a->to == 0 ? 2 : 0;
    }
    in.claim = &claim;
    in.content = &content;
    in.handover = &handover;
    in.drill = &drill;
    in.start = start;
    in.events = events;
    in.n_events = 1;
    site_rig_command(settings, &in);
}

/* False: no controller can have proposed it, however long ago. */
static bool act(Weir__ClusterSettings **settings, const struct action *a)
{
    Weir__ArchiveSettings *archive = (*settings)->archive;
    const Weir__SiteStart *next = (*settings)->site != NULL ? (*settings)->site->next : NULL;
    Weir__SiteStart start = start_of(a, next);
    bool is_restore = a->other == RESTORE || a->other == RESTORE_FOR_START;
    site_rig_events[0] = '\0';
    if (((*settings)->origin == NULL && a->action != ACTION(FOUND)) ||
        ((is_restore || a->other == ADOPT) && archive == NULL) ||
        /* The fence that precedes a start refuses them. */
        ((a->other == SET || a->other == UNSET) && next != NULL)) {
        return false;
    }
    if (a->other == SITE_COMMAND) {
        command(settings, a, &start);
    } else if (a->other == RESTART) {
        site_rig_restart(settings);
    } else if (a->other == ADOPT) {
        archive->owns_old_lines = true;
    } else if (is_restore) {
        site_rig_restore(settings, a->other == RESTORE ? NULL : &start, NEXT_LINE);
    } else {
        site_rig_set_archive(settings, a->other == SET ? OWN_LINE : 0);
    }
    return true;
}

/* ---- the search ---- */

static const char *enum_name(const ProtobufCEnumDescriptor *names, int value)
{
    return protobuf_c_enum_descriptor_get_value(names, value)->name;
}

/* The role that people see, the one that is reported, the fence, and the switch or the start. */
static void describe(const Weir__ClusterSettings *settings, char out[NAME_BYTES])
{
    const Weir__SiteStart *next = settings->site != NULL ? settings->site->next : NULL;
    const Weir__SiteHandover *handover = site_handover(settings);
    const struct shown_role shown = site_shown_role(settings->site, settings->archive);
    bool reports = !site_is_replaced(settings);
    (void)snprintf(
        out, NAME_BYTES, "%s/%d/%s%s%s%s%s%s%s", shown.name, reports ? (int)shown.reported : 0,
        enum_name(&weir__site__fence__descriptor, (int)site_fence(settings)),
        handover != NULL ? "/" : "",
        handover != NULL ? enum_name(&weir__site_handover__stage__descriptor, (int)handover->stage)
                         : "",
        next != NULL ? "/" : "",
        next != NULL ? enum_name(&weir__site_start__kind__descriptor, (int)next->kind) : "",
        next != NULL ? "." : "",
        next != NULL ? enum_name(&weir__site_start__step__descriptor, (int)next->step) : "");
}

/* Two states count as one if they agree in all that a rule asks about. */
static uint64_t key_of(const Weir__ClusterSettings *settings)
{
    static const Weir__Site none = WEIR__SITE__INIT;
    const Weir__Site *site = settings->site != NULL ? settings->site : &none;
    const Weir__ArchiveSettings *archive = settings->archive;
    const int parts[] = {
        settings->site == NULL ? 0
        : site->line == 0      ? 1
                               : 2,
        settings->origin != NULL,
        archive == NULL ? 0 : 1 + archive->owns_old_lines + 2 * archive->is_from_archive,
        (int)site->fence % 16 + (site->fence == SITE_FENCE(SWITCHING) ? 8 : 0),
        (int)site->stage + 3 * site->is_restored,
        site->handover == NULL ? 0 : 1 + (int)site->handover->stage,
        site->next == NULL ? 0 : 1 + (int)site->next->kind + 3 * site->next->then_takes_over,
        site->next == NULL ? 0 : (int)site->next->step,
        site->began == NULL ? 0 : 1 + (int)site->began->kind,
        site_is_taking_over(settings) + 2 * site->lacks_ends + 4 * (site->arrival != 0)};
    uint64_t key = 0;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        key = key * 32 + (uint64_t)parts[i];
    }
    return key;
}

/* Takes the settings. */
static void reach(Weir__ClusterSettings *settings)
{
    uint64_t key = key_of(settings);
    for (size_t i = 0; i < search.state_count; i++) {
        if (search.key[i] == key) {
            site_rig_free(settings);
            return;
        }
    }
    assert_true(search.state_count < STATES_MAX);
    search.key[search.state_count] = key;
    search.state[search.state_count++] = settings;
}

static struct group *group_of(const Weir__ClusterSettings *settings)
{
    char name[NAME_BYTES];
    describe(settings, name);
    size_t at = 0;
    while (at < search.group_count && strcmp(search.group[at].name, name) != 0) {
        at++;
    }
    assert_true(at < GROUPS_MAX);
    search.group_count += at == search.group_count;
    memcpy(search.group[at].name, name, sizeof(name));
    return &search.group[at];
}

static uint32_t sum_of(uint32_t sum, const Weir__ClusterSettings *settings)
{
    uint8_t packed[4096];
    return crc32c(sum, packed, weir__cluster_settings__pack(settings, packed));
}

static void expand(const Weir__ClusterSettings *before)
{
    struct group *group = group_of(before);
    for (size_t i = 0; i < ACTIONS; i++) {
        Weir__ClusterSettings *after = site_rig_copy(before);
        if (act(&after, &actions[i]) &&
            (sum_of(0, after) != sum_of(0, before) || site_rig_events[0] != '\0')) {
            char name[NAME_BYTES], word[NAME_BYTES + 2], *results = group->of[i].results;
            uint32_t sum = sum_of(sum_of(group->of[i].sum, before), after);
            group->of[i].sum = crc32c(sum, site_rig_events, strlen(site_rig_events));
            describe(after, name);
            (void)snprintf(word, sizeof(word), " %s,", strcmp(name, group->name) == 0 ? "=" : name);
            if (strstr(results, word) == NULL) {
                assert_true(strlen(results) + strlen(word) < sizeof(group->of[i].results));
                memcpy(results + strlen(results), word, strlen(word) + 1);
            }
        }
        reach(after);
    }
}

/* Metadata that are empty, those of a new cluster, and those of release 1.2, which have no site. */
static void reach_first_states(void)
{
    static char target[] = "store";
    uint64_t old_line = OTHER_LINE;
    Weir__ClusterSettings settings = WEIR__CLUSTER_SETTINGS__INIT;
    Weir__Origin origin = WEIR__ORIGIN__INIT;
    Weir__ArchiveSettings archive = WEIR__ARCHIVE_SETTINGS__INIT;
    settings.command_version = COMMAND_VERSION_8;
    reach(site_rig_copy(&settings));
    settings.origin = &origin;
    reach(site_rig_copy(&settings));
    archive.target = target;
    archive.line = OWN_LINE;
    archive.has_objects = true;
    settings.archive = &archive;
    reach(site_rig_copy(&settings));
    archive.is_from_archive = true;
    archive.old_lines = &old_line;
    archive.n_old_lines = 1;
    reach(site_rig_copy(&settings));
}

static void expect_line(FILE *recorded, const char *line)
{
    char expected[LINE_BYTES] = "";
    assert_non_null(fgets(expected, sizeof(expected), recorded));
    assert_string_equal(line, expected);
}

TEST(every_action_in_every_state_has_the_result_of_release_1_3)
{
    char line[LINE_BYTES];
    FILE *recorded = fopen(RECORDED, "re");
    assert_non_null(recorded);
    site_rig_open();
    reach_first_states();
    for (size_t i = 0; i < search.state_count; i++) {
        expand(search.state[i]);
    }
    for (const struct group *g = search.group; g < search.group + search.group_count; g++) {
        (void)snprintf(line, sizeof(line), "%.63s\n", g->name);
        expect_line(recorded, line);
        for (size_t i = 0; i < ACTIONS; i++) {
            (void)snprintf(line, sizeof(line), "  %s:%.127s %08x\n", actions[i].name,
                           g->of[i].results, g->of[i].sum);
            if (g->of[i].results[0] != '\0') {
                expect_line(recorded, line);
            }
        }
    }
    (void)snprintf(line, sizeof(line), "%zu states, %d actions\n", search.state_count, ACTIONS);
    expect_line(recorded, line);
    for (size_t i = 0; i < search.state_count; i++) {
        site_rig_free(search.state[i]);
    }
    site_rig_close();
    (void)fclose(recorded);
}
