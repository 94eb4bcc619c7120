#include "tests/support/site_rig.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "controller/state/command/archive.h"
#include "lib/delivery/spec/target.h"

char site_rig_events[SITE_RIG_EVENTS_BYTES];
static struct db *rig_db;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
void __wrap_db_event(struct db *db, enum db_topic topic, const char *stream, const char *format,
                     ...) __attribute__((format(printf, 4, 5)));
void __wrap_db_event(struct db *db, enum db_topic topic, const char *stream, const char *format,
                     ...)
{
    (void)db, (void)topic, (void)stream;
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    size_t used = strlen(site_rig_events);
    (void)snprintf(site_rig_events + used, sizeof(site_rig_events) - used, "%s\n", text);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

void site_rig_open(void)
{
    struct error error;
    CHECK(db_open(":memory:", &rig_db, &error) == STATUS_OK);
    db_begin(rig_db);
    db_time_advance(rig_db, 1800000000000);
}

void site_rig_close(void)
{
    struct error error;
    CHECK(db_commit(rig_db, 1, 0, &error) == STATUS_OK);
    db_close(rig_db);
}

Weir__ClusterSettings *site_rig_copy(const Weir__ClusterSettings *settings)
{
    uint8_t packed[4096];
    CHECK(weir__cluster_settings__get_packed_size(settings) <= sizeof(packed));
    Weir__ClusterSettings *copy = weir__cluster_settings__unpack(
        NULL, weir__cluster_settings__pack(settings, packed), packed);
    CHECK(copy != NULL);
    return copy;
}

void site_rig_free(Weir__ClusterSettings *settings)
{
    weir__cluster_settings__free_unpacked(settings, NULL);
}

ProtobufCBinaryData site_rig_target(void)
{
    static uint8_t packed[64];
    static char kind[] = TARGET_KIND, name[] = "store";
    Weir__Definition target = WEIR__DEFINITION__INIT;
    target.kind = kind;
    target.name = name;
    return (ProtobufCBinaryData){.len = weir__definition__pack(&target, packed), .data = packed};
}

static void rig_load(const Weir__ClusterSettings *settings)
{
    site_rig_events[0] = '\0';
    db_settings_put(rig_db, settings);
}

static void rig_take(Weir__ClusterSettings **settings)
{
    site_rig_free(*settings);
    *settings = db_settings_get(rig_db);
    CHECK(*settings != NULL);
    CHECK(db_error(rig_db)->status == STATUS_OK);
}

void site_rig_command(Weir__ClusterSettings **settings, const Weir__CmdSite *command)
{
    Weir__CmdSite site = *command;
    Weir__Command whole = WEIR__COMMAND__INIT;
    struct db_result result = {0};
    whole.kind_case = WEIR__COMMAND__KIND_SITE;
    whole.site = &site;
    rig_load(*settings);
    command_site(rig_db, &whole, &result);
    CHECK(result.status == STATUS_OK);
    rig_take(settings);
}

void site_rig_restart(Weir__ClusterSettings **settings)
{
    rig_load(*settings);
    site_note_restart(rig_db);
    rig_take(settings);
}

/* As archive_control.c. */
void site_rig_set_archive(Weir__ClusterSettings **settings, uint64_t line)
{
    static char target[] = "store";
    Weir__ArchiveSettings archive = WEIR__ARCHIVE_SETTINGS__INIT;
    archive.target = target;
    archive.line = line;
    archive.has_objects = true;
    site_start_over(rig_db, *settings);
    Weir__ClusterSettings next = **settings;
    next.archive = line != 0 ? &archive : NULL;
    rig_load(&next);
    rig_take(settings);
}

/* As db_renew_for_site() and archive_renew(). */
void site_rig_restore(Weir__ClusterSettings **settings, const Weir__SiteStart *start, uint64_t line)
{
    static uint8_t body[] = "{}";
    Weir__ClusterSettings state = **settings;
    Weir__ArchiveSettings archive = *state.archive;
    Weir__Site site = state.site != NULL ? *state.site : (Weir__Site)WEIR__SITE__INIT;
    Weir__SiteStart prepared = start != NULL ? *start : (Weir__SiteStart)WEIR__SITE_START__INIT;
    uint64_t old_line = archive.line;
    if (start != NULL) {
        prepared.target_body = (ProtobufCBinaryData){.len = 2, .data = body};
        site.next = &prepared;
        state.site = &site;
    }
    archive.old_lines = &old_line;
    archive.n_old_lines = 1;
    archive.line = line;
    archive.owns_old_lines = false;
    archive.is_from_archive = true;
    state.archive = &archive;
    Weir__ClusterSettings *renewed = site_rig_copy(&state);
    site_start_over(rig_db, renewed);
    rig_load(renewed);
    site_rig_free(renewed);
    site_arrive(rig_db);
    rig_take(settings);
}
