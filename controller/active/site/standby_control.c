/* SITE_CONTROL: what operators ask of a standby, or of a cluster that is to become one. */
#include <string.h>

#include "base/date.h"
#include "base/limits.h"
#include "base/random.h"
#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/site/internal.h"
#include "lib/archive/site_name.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/command_version.h"

/* `command.action` stays NONE if the site already does what is asked. */
struct site_request {
    struct controller *c;
    const Weir__SiteControl *in;
    const Weir__ClusterSettings *settings;
    const Weir__Site *site;
    Weir__CmdSite command;
    Weir__SiteStart start;
    Weir__SiteHome home;
    struct error error;
};

static enum status site_ask_for(struct site_request *r, Weir__SiteStart__Kind kind)
{
    r->start.kind = kind;
    r->start.asked_ms = controller_clock_ms(r->c);
    r->start.line = random_u64() | 1;
    r->command.action = SITE_ACTION(ASK);
    return STATUS_OK;
}

/* ---- follow ---- */

static char *site_first_text(const char *first, const char *second)
{
    return (char *)(uintptr_t)(first != NULL && first[0] != '\0' ? first : second);
}

/* What is not given stays as it is. */
static enum status site_make_home(struct site_request *r)
{
    static const Weir__SiteHome none = WEIR__SITE_HOME__INIT;
    const Weir__SiteHome *in = r->in->home != NULL ? r->in->home : &none;
    const Weir__ArchiveSettings *archive = r->settings->archive;
    Weir__SiteHome *home = &r->home;
    *home = r->site->home != NULL ? *r->site->home : none;
    if (archive != NULL) {
        home->target = archive->target;
        home->bucket = archive->bucket;
        home->prefix = archive->prefix;
    }
    const char *name = site_first_text(r->c->options.site, archive != NULL ? "a" : "b");
    home->name = site_first_text(in->name, site_first_text(home->name, name));
    home->target = site_first_text(in->target, home->target);
    home->bucket = site_first_text(in->bucket, home->bucket);
    home->prefix = in->bucket[0] != '\0' ? in->prefix : site_first_text(in->prefix, home->prefix);
    r->start.home = home;
    if (!site_name_is_good(home->name)) {
        return error_set(&r->error, STATUS_INVALID, SITE_NAME_RULE);
    }
    /* Under that name it would obey its own claim, and take over beside its successor. */
    if (site_was_handed_over(r->settings) && strcmp(home->name, r->site->handover->to) == 0) {
        return error_set(&r->error, STATUS_INVALID,
                         "the new primary is called %s: choose another name with --name",
                         home->name);
    }
    if (home->target[0] == '\0') {
        return error_set(&r->error, STATUS_INVALID,
                         "name the primary's archive with --target, --bucket and --prefix");
    }
    Weir__Definition *row = db_definition_find(r->c->db, TARGET_KIND, home->target);
    bool exists = row != NULL;
    weir__definition__free_unpacked(row, NULL);
    return exists ? archive_check_target(r->c, home->target, home->bucket, &r->error)
                  : error_set(
                        &r->error, STATUS_NOT_FOUND,
                        "there is no target %.128s: create it with weirctl delivery target create",
                        home->target);
}

static bool site_holds_data(const struct controller *c)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (!stream_is_internal(streams[i]->name) || stream_is_hidden(streams[i]->name)) {
            return true;
        }
    }
    return db_tables_count(c->db) > 0;
}

static enum status site_control_follow(struct site_request *r)
{
    Weir__Site__Fence fence = r->site->fence;
    const Weir__SiteStart *next = r->site->next;
    if (next != NULL && next->kind == START_KIND(FOLLOW) && !next->then_takes_over) {
        return STATUS_OK;
    }
    if (site_start_is_binding(next)) {
        return error_set(&r->error, STATUS_IN_USE,
                         "the site has begun to %s: wait until weirctl site status shows that",
                         next->kind == START_KIND(DRILL) ? "run a drill" : "take over");
    }
    if (fence == SITE_FENCE(REPLACED) && !r->in->accept_loss) {
        return error_set(&r->error, STATUS_INVALID,
                         "this would give up the site's data: confirm with --discard");
    }
    if (fence == SITE_FENCE(REPLACED) || fence == SITE_FENCE(DRILL)) {
        r->start.loses_nothing =
            r->in->loses_nothing && r->settings->command_version >= COMMAND_VERSION_9;
        return site_make_home(r) == STATUS_OK ? site_ask_for(r, START_KIND(FOLLOW))
                                              : r->error.status;
    }
    if (r->settings->archive != NULL) {
        return error_set(&r->error, STATUS_IN_USE,
                         "this cluster has an archive of its own, and has not seen that another "
                         "site has replaced it: see weirctl site status");
    }
    if (fence != SITE_FENCE(STANDBY) && site_holds_data(r->c)) {
        return error_set(&r->error, STATUS_IN_USE,
                         "only an empty cluster can become a standby, and this one has streams, "
                         "queues, topics or tables");
    }
    r->command.action = SITE_ACTION(FOLLOW);
    return site_make_home(r);
}

/* ---- takeover and drill ---- */

/* UNAVAILABLE: it may be ready soon. A takeover that cannot succeed must not stop the primary. */
static enum status site_check_ready(struct site_request *r)
{
    if (r->site->fence != SITE_FENCE(STANDBY)) {
        return error_set(&r->error, STATUS_INVALID, "this cluster is no standby: %s",
                         r->site->fence == SITE_FENCE(REPLACED) || r->settings->archive == NULL
                             ? "run weirctl site follow first"
                             : "run the command at the other site");
    }
    const Weir__SiteReport own = standby_own_report(r->c);
    const Weir__SiteSurvey *survey = standby_survey(r->c, &(uint64_t){0});
    bool may_pass = controller_clock_ms(r->c) <= own.silent_ms &&
                    (survey == NULL || survey->error[0] == '\0') &&
                    (standby_live_brokers(r->c) >= REPLICAS_PER_SHARD || standby_is_new(r->c));
    return standby_own_readiness(r->c).can_take_over
               ? STATUS_OK
               : error_set(&r->error, may_pass ? STATUS_UNAVAILABLE : STATUS_IN_USE,
                           "the standby is not ready: %s", own.obstacle);
}

static enum status site_control_takeover(struct site_request *r)
{
    const Weir__SiteStart *next = r->site->next, *began = r->site->began;
    if ((next != NULL && (next->kind == START_KIND(TAKEOVER) || next->then_takes_over)) ||
        (began != NULL && began->kind == START_KIND(TAKEOVER) && !site_is_replaced(r->settings))) {
        return STATUS_OK;
    }
    if (site_start_is_binding(next)) {
        return error_set(&r->error, STATUS_UNAVAILABLE, "the site is starting over");
    }
    bool ends_drill = r->site->fence == SITE_FENCE(DRILL) && r->site->home != NULL;
    if (!ends_drill && site_check_ready(r) != STATUS_OK) {
        return r->error.status;
    }
    if (!r->in->accept_loss) {
        return error_set(
            &r->error, STATUS_INVALID,
            "a takeover stops the primary for good once that reaches the store, and "
            "loses what it has not archived: confirm with --accept-loss. If the primary still works, "
            "weirctl site switch there loses nothing");
    }
    r->start.then_takes_over = ends_drill;
    r->start.home = ends_drill ? r->site->home : NULL;
    return site_ask_for(r, ends_drill ? START_KIND(FOLLOW) : START_KIND(TAKEOVER));
}

/* UNAVAILABLE: the store may have that time soon. */
static enum status site_check_time(struct site_request *r)
{
    const Weir__SiteSurvey *survey = standby_survey(r->c, &(uint64_t){0});
    uint64_t at_ms = r->in->at_ms;
    if (at_ms == 0 || survey == NULL ||
        (survey->oldest_ms <= at_ms && at_ms <= survey->newest_ms)) {
        return STATUS_OK;
    }
    char oldest[32], newest[32];
    date_write(oldest, sizeof(oldest), "%Y-%m-%dT%H:%M:%SZ", survey->oldest_ms + 999);
    date_write(newest, sizeof(newest), "%Y-%m-%dT%H:%M:%SZ", survey->newest_ms);
    bool is_near = at_ms > survey->newest_ms && at_ms <= controller_clock_ms(r->c);
    return error_set(&r->error, is_near ? STATUS_UNAVAILABLE : STATUS_INVALID,
                     "the archive has only the time from %s to %s", oldest, newest);
}

static enum status site_control_drill(struct site_request *r)
{
    const Weir__SiteStart *next = r->site->next;
    if (next != NULL ? next->kind == START_KIND(DRILL) : r->site->fence == SITE_FENCE(DRILL)) {
        const Weir__SiteStart *drill = next != NULL ? next : r->site->began;
        return drill == NULL || drill->at_ms == r->in->at_ms
                   ? STATUS_OK
                   : error_set(&r->error, STATUS_IN_USE,
                               "the site runs a drill of another time: end it with weirctl site "
                               "follow");
    }
    if (next != NULL) {
        return error_set(&r->error, STATUS_IN_USE,
                         "the site is starting over: see weirctl site status");
    }
    r->start.at_ms = r->in->at_ms;
    return site_check_ready(r) == STATUS_OK && site_check_time(r) == STATUS_OK
               ? site_ask_for(r, START_KIND(DRILL))
               : r->error.status;
}

static enum status site_control_forget(struct site_request *r)
{
    const char *name = r->in->home != NULL ? r->in->home->name : "";
    const Weir__SiteReport *report = standby_report(r->c, name);
    if (report == NULL) {
        return error_set(&r->error, STATUS_NOT_FOUND, "there is no report of a site %.64s", name);
    }
    if (site_is_replaced(r->settings) || r->site->fence == SITE_FENCE(DRILL)) {
        return error_set(&r->error, STATUS_INVALID, "%s", site_refusal(r->settings));
    }
    standby_forget(r->c, name);
    return STATUS_OK;
}

static enum status site_control_dismiss(struct site_request *r)
{
    if (r->site->home == NULL || r->settings->command_version < COMMAND_VERSION_9) {
        return error_set(&r->error, STATUS_INVALID, "%s",
                         r->site->home == NULL ? "this site has never been a standby"
                                               : "finish the upgrade first");
    }
    if (!r->in->accept_loss) {
        return error_set(&r->error, STATUS_INVALID,
                         "the directories that were set aside may have the only copy of some "
                         "records: confirm with --accept-loss");
    }
    r->command.action = SITE_ACTION(TIDY);
    r->command.aside_dismissed_ms = controller_clock_ms(r->c);
    return STATUS_OK;
}

static enum status site_control_judge(struct site_request *r)
{
    if (db_is_to_be_renewed(r->c->db) || standby_is_to_be_founded(r->c)) {
        return error_set(&r->error, STATUS_UNAVAILABLE, "the site is starting over");
    }
    switch ((int)r->in->action) {
    case WEIR__SITE_CONTROL__ACTION__FOLLOW:
        return site_control_follow(r);
    case WEIR__SITE_CONTROL__ACTION__TAKEOVER:
        return site_control_takeover(r);
    case WEIR__SITE_CONTROL__ACTION__DRILL:
        return site_control_drill(r);
    case WEIR__SITE_CONTROL__ACTION__FORGET:
        return site_control_forget(r);
    case WEIR__SITE_CONTROL__ACTION__DISMISS:
        return site_control_dismiss(r);
    case WEIR__SITE_CONTROL__ACTION__DRILLED:
        r->command.action = SITE_ACTION(DRILLED);
        r->command.drill = r->in->drill;
        return r->site->fence == SITE_FENCE(DRILL)
                   ? STATUS_OK
                   : error_set(&r->error, STATUS_INVALID, "this cluster runs no drill");
    default:
        return error_set(&r->error, STATUS_UNSUPPORTED,
                         "the controllers do not know this change of the site");
    }
}

static void site_control_answer(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

void handle_site_control(struct controller *c, struct session_call *call, Weir__SiteControl *in)
{
    static const Weir__Site none = WEIR__SITE__INIT;
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    struct site_request r = {.c = c,
                             .in = in,
                             .settings = settings,
                             .site = settings->site != NULL ? settings->site : &none,
                             .command = WEIR__CMD_SITE__INIT,
                             .start = WEIR__SITE_START__INIT};
    r.command.start = &r.start;
    if (site_control_judge(&r) != STATUS_OK) {
        session_reply_error(call, r.error.status, NULL, "%s", r.error.text);
    } else if (r.command.action == SITE_ACTION(NONE)) {
        reply_empty(call);
    } else {
        command_for_call(c, call, &COMMAND(SITE, site, &r.command), 1, site_control_answer);
    }
}
