#include "controller/active/upgrade/breaks.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/loopback.h"
#include "base/split.h"
#include "base/stream_name.h"
#include "controller/active/definitions/definitions.h"
#include "controller/active/site/site.h"
#include "controller/context/definitions.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "lib/iam/github.h"
#include "lib/iam/rights/rights.h"

static char *text_copy(struct arena *arena, const char *text)
{
    return (char *)(uintptr_t)arena_copy(arena, bytes_of_string(text)).data;
}

void breaks_add(struct breaks *found, const char *kind, const char *name, const char *format, ...)
{
    found->count++;
    if (found->listed == BREAKS_LISTED_MAX || found->arena->failed) {
        return;
    }
    Weir__UpgradeBreak entry = WEIR__UPGRADE_BREAK__INIT;
    entry.code = text_copy(found->arena, found->code);
    entry.kind = text_copy(found->arena, kind);
    entry.name = text_copy(found->arena, name);
    va_list arguments;
    va_start(arguments, format);
    entry.text = (char *)(uintptr_t)arena_format_list(found->arena, format, arguments).data;
    va_end(arguments);
    Weir__UpgradeBreak *stored = arena_take(found->arena, sizeof(*stored));
    if (!found->arena->failed) {
        *stored = entry;
        found->list[found->listed++] = stored;
    }
}

struct breaks breaks_find(struct controller *c, struct arena *arena)
{
    struct breaks found = {.arena = arena};
    found.list = arena_take(arena, BREAKS_LISTED_MAX * sizeof(Weir__UpgradeBreak *));
#define BREAK(name)     \
    found.code = #name; \
    name##_breaks(c, &found);
#include "controller/active/upgrade/breaks.def"
#undef BREAK
    return found;
}

void archive_keep_breaks(struct controller *c, struct breaks *found)
{
    const Weir__ArchiveSettings *archive = watch_settings(c->watch)->archive;
    if (archive != NULL && archive->keep_ms == ARCHIVE_KEEP_MS_OF_1_3) {
        breaks_add(
            found, "archive", archive->target,
            "its keep rises from 24 hours to 7 days, for which deletions can then be undone. "
            "The store holds deleted and expired data for 7 to 14 days. To prevent that, run "
            "weirctl archive set --keep 23h");
    }
}

void standby_limit_breaks(struct controller *c, struct breaks *found)
{
    if (standby_will_limit_writes(c)) {
        breaks_add(
            found, "archive", watch_settings(c->watch)->archive->target,
            "the cluster has a standby, so it will refuse writes after 5 minutes (or five "
            "times its lag, if that is longer) without its store, in case the standby has taken "
            "over. To prevent that, run weirctl archive set --max-behind off after finishing");
    }
}

void compressed_encryption_breaks(struct controller *c, struct breaks *found)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        if (a != NULL && a->encrypted && streams[i]->state != DB_STREAM_DELETING &&
            !stream_is_internal(streams[i]->name)) {
            breaks_add(
                found, "stream", streams[i]->name,
                "unlike newly encrypted streams it stays compressed, so its sizes can reveal "
                "something of its records. If the disks have room for it uncompressed, "
                "set kinesis-compression = unencrypted on the brokers");
        }
    }
}

static void add_edge_delivery(struct controller *c, const char *name, const struct spec *spec,
                              struct breaks *found)
{
    struct db_stream source;
    if (spec->into[0] == '\0') {
        return;
    }
    const Weir__StreamAttributes *a =
        db_stream_find(c->db, spec->source, &source) ? watch_attributes(c->watch, source.id) : NULL;
    if (spec->metadata[0] != '\0') {
        breaks_add(found, "delivery", name,
                   "it will wait, because another cluster gets every record as it is; remove its "
                   "--metadata with weirctl delivery update");
    } else if (a != NULL && a->kafka != NULL) {
        breaks_add(
            found, "delivery", name,
            "it will copy Kafka's keys, headers, create times and tombstones, and wait until "
            "the cluster of target %s can take them; finish that cluster's upgrade first",
            spec->target);
    }
}

static void check_deliveries(struct controller *c, struct breaks *found,
                             void (*check)(struct controller *c, const char *name,
                                           const struct spec *spec, struct breaks *found))
{
    struct spec *spec = arena_take(found->arena, sizeof(*spec));
    Weir__Definition *row = spec == NULL ? NULL : db_definition_next(c->db, SPEC_KIND, "");
    while (row != NULL && strcmp(row->kind, SPEC_KIND) == 0) {
        AUTO(buf_release) struct buf body = {0};
        if (db_definition_body_get(c->db, row->id, row->version, &body) &&
            spec_parse(buf_bytes(&body), spec, &(struct error){0}) == STATUS_OK) {
            check(c, row->name, spec, found);
        }
        Weir__Definition *next = db_definition_next(c->db, SPEC_KIND, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
}

void edge_delivery_breaks(struct controller *c, struct breaks *found)
{
    check_deliveries(c, found, add_edge_delivery);
}

static void add_time_units(struct controller *c, const char *name, const struct spec *spec,
                           struct breaks *found)
{
    (void)c;
    if (spec_has_unstated_times(spec)) {
        breaks_add(
            found, "delivery", name,
            "each of its time columns will keep to the unit of its next Unix time, and reject "
            "numbers of another unit or in doubt, such as milliseconds before 1973. Times in text "
            "are not affected. If all its times share a unit, give it --time-format");
    }
}

void time_units_breaks(struct controller *c, struct breaks *found)
{
    check_deliveries(c, found, add_time_units);
}

/* Of postgresql://HOST[:PORT][,HOST...]/DATABASE. Only workers resolve names, so those count too. */
static bool may_have_remote_host(const char *url)
{
    const char *hosts = strstr(url, "://") + strlen("://");
    bool may = strstr(hosts, "host=") != NULL;
    for (struct bytes rest = bytes_of(hosts, strcspn(hosts, "/")); rest.size > 0 && !may;) {
        struct bytes server = bytes_split(&rest, ',');
        bool has_brackets = server.size > 0 && server.data[0] == '[';
        server = bytes_of(server.data + has_brackets, server.size - has_brackets);
        server = bytes_split(&server, has_brackets ? ']' : ':');
        char host[TARGET_PATH_BYTES];
        (void)snprintf(host, sizeof(host), "%.*s", (int)server.size, (const char *)server.data);
        may = !host_is_loopback(host);
    }
    return may;
}

static void add_database_tls(struct controller *c, const char *name, const struct spec *spec,
                             struct breaks *found)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes body = definition_body(c, spec->own_target ? TARGET_OWN_KIND : TARGET_KIND,
                                        spec->target, &arena, NULL);
    struct target *target = arena_take(&arena, sizeof(*target));
    found->arena->failed |= arena.failed;
    if (!arena.failed && target_parse(body, target, &(struct error){0}) == STATUS_OK &&
        target_traits(target)->is_database && target->authority[0] == '\0' &&
        strstr(target->url, "sslmode=") == NULL && may_have_remote_host(target->url)) {
        breaks_add(found, "delivery", name,
                   "it will wait unless its database has TLS, with a certificate for its name from "
                   "one of the workers' system CAs. To check that now, add ?sslmode=verify-full to "
                   "%s. Otherwise give the target --ca-file, or choose ?sslmode=require (any "
                   "server) or ?sslmode=disable (plaintext)",
                   spec->own_target ? "its ClusterJDBCURL" : "its target's URL");
    }
}

void database_tls_breaks(struct controller *c, struct breaks *found)
{
    check_deliveries(c, found, add_database_tls);
}

void github_trust_breaks(struct controller *c, struct breaks *found)
{
    const Weir__RightsRow *role;
    for (size_t i = 0; (role = rights_at(rights_now(c), WEIR__RIGHTS_ROW__KIND__ROLE, i)) != NULL;
         i++) {
        if (iam_trusts_all_of_github(role->trust)) {
            breaks_add(
                found, "role", role->name, "%s",
                "everybody on GitHub can assume it, so it will refuse GitHub's tokens; " IAM_GITHUB_ADVICE);
        }
    }
}

static void add_sql_break(struct controller *c, const Weir__Definition *row, struct breaks *found)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes why;
    const enum rules_verdict verdict = sql_rules_verdict(c, row, &arena, &why);
    if (verdict == VERDICT_HELD) {
        breaks_add(
            found, "SQL application", row->name,
            "it will keep its old rules, and be a problem in health until you run weirctl sql upgrade or sql update, because %.*s",
            (int)why.size, (const char *)why.data);
    } else if (verdict == VERDICT_CHANGES) {
        breaks_add(
            found, "SQL application", row->name, "%s",
            "its state is kept or rebuilt, and its new rows may differ: see \"Corrections of SQL\" in the upgrade notes");
    } else if (verdict == VERDICT_UNKNOWN && sql_rules_are_old(c, row->name, &arena)) {
        breaks_add(
            found, "SQL application", row->name, "%s",
            "no worker has checked yet whether its state carries over to the new rules: check again when every weir-analyst is upgraded and runs");
    }
    if (verdict != VERDICT_HELD && why.size > 0) {
        breaks_add(
            found, "SQL application", row->name,
            "%.*s, which will be a problem in health until you choose 'deletions' with weirctl sql update",
            (int)why.size, (const char *)why.data);
    }
}

void sql_rules_breaks(struct controller *c, struct breaks *found)
{
    Weir__Definition *row = db_definition_next(c->db, SQL_KIND, "");
    while (row != NULL && strcmp(row->kind, SQL_KIND) == 0) {
        Weir__Definition *next = db_definition_next(c->db, row->kind, row->name);
        add_sql_break(c, row, found);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
}
