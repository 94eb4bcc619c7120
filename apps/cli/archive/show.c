/* weirctl archive status, and archive restore status. */
#include "apps/cli/archive/show.h"

#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "apps/status/archive.h"
#include "apps/status/site.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "client/admin/whole.h"
#include "lib/archive_file/recovery_key.h"
#include "proto/schema/archive_rules.h"

enum { PROBLEMS_SHOWN = 20, NAMES_COLUMNS = 100 };

static void print_recovery_key(const Weir__ArchiveSettings *settings)
{
    struct recovery_key key;
    char id[RECOVERY_ID_BYTES];
    if (!recovery_public_read(bytes_of_string(settings->recovery_key), &key)) {
        (void)printf("recovery  no key: a restore needs your own copy of the cluster key\n");
        return;
    }
    recovery_key_id(&key, id);
    (void)printf("recovery  key %s, %s the CA\n", id,
                 settings->recovery_ca.len > 0 ? "with" : "without");
}

static void print_settings(const struct weir_archive *archive)
{
    char lag[TEXT_DURATION_BYTES], keep[TEXT_DURATION_BYTES];
    text_duration(archive->wanted_lag_ms, lag);
    text_duration(archive->keep_ms, keep);
    (void)printf("target    %s%s%s%s%s\n", archive->target,
                 archive->bucket[0] != '\0' ? ", bucket " : "", archive->bucket,
                 archive->prefix[0] != '\0' ? ", prefix " : "", archive->prefix);
    (void)printf("settings  lag %s, keep %s", lag, keep);
    if (whole_archive_status(archive)->settings->covers_all) {
        (void)printf(", all streams, queues and topics");
    }
    const Weir__ArchiveStatus *status = whole_archive_status(archive);
    uint64_t limit_ms = site_cut_off_ms(status);
    text_duration(limit_ms, lag);
    if (status->settings->max_behind_ms != 0) {
        (void)printf(", max-behind %s", limit_ms != 0 ? lag : "off");
    } else if (limit_ms != 0) {
        (void)printf(", max-behind auto (%s, because it has a standby)", lag);
    }
    (void)printf("\nline      %016" PRIx64 "\n", archive->line);
    print_recovery_key(whole_archive_status(archive)->settings);
}

static void print_names(const char *kind, char *const *names, size_t count)
{
    for (size_t i = 0, column = 0; i < count; i++) {
        if (i == 0 || column + strlen(names[i]) > NAMES_COLUMNS) {
            column = (size_t)printf(i == 0 ? "  %-8s" : "\n  %-8s", i == 0 ? kind : "");
        }
        column += (size_t)printf(i + 1 < count ? "%s " : "%s\n", names[i]);
    }
}

/* Nothing if there are none. */
static void print_holdings(const char *title, const Weir__Holdings *holdings)
{
    char text[SITE_TEXT_BYTES];
    site_holdings_text(holdings, text);
    if (text[0] == '\0') {
        return;
    }
    (void)printf("\n%s\n", title);
    print_names("streams", holdings->streams, holdings->n_streams);
    print_names("queues", holdings->queues, holdings->n_queues);
    print_names("topics", holdings->topics, holdings->n_topics);
    if (holdings->internal_streams > 0) {
        (void)printf("  the state of SQL applications, rejected records or the audit log\n");
    }
    if (holdings->has_more) {
        (void)printf("  and others, which are too many to list, or which you may not see\n");
    }
}

static void print_risk(const struct weir_archive *archive)
{
    char text[ARCHIVE_TEXT_BYTES], size[TEXT_SIZE_BYTES], age[TEXT_DURATION_BYTES];
    archive_loss_text(archive, text);
    char unprotected[SITE_TEXT_BYTES];
    site_unprotected_text(archive, unprotected);
    (void)printf("behind    %s%s\n", text,
                 unprotected[0] != '\0' && archive->state_bytes > 0
                     ? " of what is archived, and all that is not"
                     : "");
    if (archive->state_bytes > 0) {
        text_size(archive->state_bytes, size);
        text_duration(archive->state_lag_ms, age);
        (void)printf("state     %s, %s behind\n", size, age);
    }
    archive_disks_text(archive, text);
    (void)printf("disks     %s\n", text[0] != '\0' ? text : "no limit is known");
    if (archive->shards_dropped > 0) {
        (void)printf("deleting  the objects of %u shard%s\n", archive->shards_dropped,
                     archive->shards_dropped == 1 ? "" : "s");
    }
}

static void print_workers(const struct weir_archive *archive)
{
    if (archive->delete_error[0] != '\0') {
        (void)printf("deletions are rejected: %s\n", archive->delete_error);
    }
    if (archive->worker_count == 0) {
        (void)printf("workers   none\n");
    }
    for (size_t i = 0; i < archive->worker_count; i++) {
        const struct weir_archive_worker *worker = &archive->workers[i];
        char since[TEXT_DURATION_BYTES];
        text_duration(worker->failing_ms, since);
        (void)printf("%-9s %s", i == 0 ? "workers" : "", worker->name);
        if (worker->error[0] != '\0') {
            (void)printf(", failing for %s: %s", since, worker->error);
        }
        (void)printf("\n");
    }
}

static void add_stream(struct table *table, const struct weir_archive_stream *stream)
{
    char local[TEXT_DURATION_BYTES], retention[TEXT_DURATION_BYTES], lag[TEXT_DURATION_BYTES];
    char bytes[TEXT_SIZE_BYTES], pending[TEXT_SIZE_BYTES];
    text_duration((uint64_t)stream->local_s * 1000, local);
    text_retention(stream->retention_hours, retention);
    text_duration(stream->lag_ms, lag);
    text_size(stream->bytes, bytes);
    text_size(stream->pending_bytes, pending);
    table_add(table, TABLE_PLAIN, "%s", stream->name);
    table_add(table, TABLE_PLAIN, "%u", stream->shards);
    table_add(table, TABLE_PLAIN, "%s", stream->local_s != 0 ? local : "-");
    table_add(table, TABLE_PLAIN, "%s", stream->local_s != 0 ? retention : "-");
    table_add(table, TABLE_PLAIN, "%s", bytes);
    table_add(table, TABLE_PLAIN, "%" PRIu64, stream->pieces);
    table_add(table, TABLE_PLAIN, "%s", pending);
    table_add(table, TABLE_PLAIN, "%s", lag);
}

static void add_to_sum(struct weir_archive_stream *sum, const struct weir_archive_stream *stream)
{
    sum->shards += stream->shards;
    sum->bytes += stream->bytes;
    sum->pieces += stream->pieces;
    sum->pending_bytes += stream->pending_bytes;
    sum->lag_ms = max_u64(sum->lag_ms, stream->lag_ms);
}

static int print_streams(const struct program *program, const struct weir_archive *archive)
{
    static const char *const headings[] = {"STREAM",    ">SHARDS", ">LOCAL",   ">RETENTION",
                                           ">ARCHIVED", ">PIECES", ">PENDING", ">BEHIND"};
    if (archive->stream_count == 0) {
        (void)printf("streams   none%s\n", whole_archive_status(archive)->settings->covers_all
                                               ? ""
                                               : "; weirctl stream archive STREAM adds one");
        return EXIT_CODE_OK;
    }
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    struct weir_archive_stream own = {.name = "(queues, topics, SQL, audit)"};
    for (size_t i = 0; i < archive->stream_count; i++) {
        if (stream_is_internal(archive->streams[i].name)) {
            add_to_sum(&own, &archive->streams[i]);
        } else {
            add_stream(&table, &archive->streams[i]);
        }
    }
    if (own.shards > 0) {
        add_stream(&table, &own);
    }
    (void)printf("\n");
    return program_print_table(program, &table);
}

static void print_advice(const char *word, const char *what, const char *todo)
{
    (void)printf("\n%-8s %s\n         %s\n", word, what, todo);
}

static void print_findings(const struct weir_archive *archive)
{
    static struct judge judge; /* too large for the stack */
    judge_archive(&judge, archive);
    judge_site(&judge, whole_archive_status(archive));
    judge_without_site_effects(&judge);
    for (size_t i = 0; i < judge.count; i++) {
        const struct judge_finding *finding = &judge.finding[i];
        print_advice(finding->is_problem ? "problem:" : "warning:", finding->what, finding->todo);
    }
    for (size_t i = 0; i < archive->problem_count && i < PROBLEMS_SHOWN; i++) {
        char what[JUDGE_TEXT_BYTES], todo[JUDGE_TEXT_BYTES];
        archive_problem_explain(&archive->problems[i], what, todo);
        print_advice(archive->problems[i].kind == WEIR_ARCHIVE_LOST ? "note:" : "problem:", what,
                     todo);
    }
    if (archive->problem_count > PROBLEMS_SHOWN) {
        (void)printf("\nand %zu more: --json lists them\n",
                     archive->problem_count - PROBLEMS_SHOWN);
    }
    if (strcmp(site_role_name(whole_archive_status(archive)), "replaced") == 0) {
        return;
    }
    if (archive->living_line != 0) {
        char what[JUDGE_TEXT_BYTES];
        (void)snprintf(what, sizeof(what), "another cluster writes to line %016" PRIx64,
                       archive->living_line);
        print_advice("note:", what,
                     "meanwhile this one deletes no objects from before its restore");
    } else if (archive->needs_adoption) {
        print_advice(
            "note:",
            "this cluster was restored, and deletes no objects from before that; after a loss of the whole cluster it calls no subscribers either",
            "unless this is a drill, or the original may still run: weirctl archive adopt");
    }
}

static int print_status(const struct program *program, const struct weir_archive *archive)
{
    print_settings(archive);
    if (strcmp(site_role_name(whole_archive_status(archive)), "replaced") != 0) {
        print_risk(archive);
    }
    (void)printf("objects   %s\n",
                 archive_is_encrypted(whole_archive_status(archive)->settings)
                     ? "encrypted"
                     : "not encrypted: that needs a cluster key, and a finished upgrade");
    print_workers(archive);
    int code = print_streams(program, archive);
    print_holdings("not archived, so a restore would bring them back empty:",
                   whole_archive_status(archive)->unprotected);
    print_findings(archive);
    return code;
}

static void add_time(struct table *table, uint64_t time_ms)
{
    char when[TEXT_TIME_BYTES];
    text_time(time_ms, when);
    table_add(table, TABLE_PLAIN, "%s", time_ms != 0 ? when : "-");
}

static int print_restored(const struct program *program, const struct weir_archive *archive)
{
    static const char *const headings[] = {"STREAM", "RESTORED UP TO", "EARLIEST SHARD UP TO"};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < archive->restored_count; i++) {
        if (stream_is_internal(archive->restored[i].stream)) {
            continue;
        }
        table_add(&table, TABLE_PLAIN, "%s", archive->restored[i].stream);
        add_time(&table, archive->restored[i].most_ms);
        add_time(&table, archive->restored[i].least_ms);
    }
    (void)printf("\n");
    return program_print_table(program, &table);
}

static int print_first_offsets(const struct program *program, const Weir__ArchiveStatus *status)
{
    static const char *const headings[] = {"KAFKA TOPIC", ">PARTITION", ">FIRST NEW OFFSET"};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < status->n_restored_topics; i++) {
        const Weir__ArchiveStatus__Topic *topic = status->restored_topics[i];
        for (size_t k = 0; k < topic->n_offsets; k++) {
            table_add(&table, TABLE_PLAIN, "%s", topic->name);
            table_add(&table, TABLE_PLAIN, "%zu", k);
            table_add(&table, TABLE_PLAIN, "%" PRIu64, topic->offsets[k]);
        }
    }
    (void)printf("\n");
    return program_print_table(program, &table);
}

static int print_restore(const struct program *program, const struct weir_archive *archive)
{
    uint32_t waiting = archive->shards_restoring + archive->shards_behind;
    if (archive->restored_ms == 0 && archive->restored_count == 0 && waiting == 0) {
        (void)printf("this cluster has not been restored\n");
        return EXIT_CODE_OK;
    }
    char when[TEXT_TIME_BYTES];
    text_time(archive->restored_ms, when);
    (void)printf("restored  %s\nline      %016" PRIx64 "\n",
                 archive->restored_ms != 0 ? when : "in part", archive->line);
    if (waiting == 0) {
        (void)printf("shards    all are restored\n");
    } else {
        (void)printf("shards    %u to go\n", waiting);
    }
    print_workers(archive);
    int code = archive->restored_count > 0 ? print_restored(program, archive) : EXIT_CODE_OK;
    const Weir__ArchiveStatus *status = whole_archive_status(archive);
    if (code == EXIT_CODE_OK && status->n_restored_topics > 0) {
        code = print_first_offsets(program, status);
    }
    print_holdings("not archived, so they came back empty:", status->emptied);
    print_findings(archive);
    return code;
}

int archive_show(struct program *program, bool shows_standby,
                 int (*print)(const struct program *program, const struct weir_archive *archive))
{
    struct weir_archive *archive = NULL;
    struct weir_error error;
    if (weir_archive_status(program->client, program->timeout_ms, &archive, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        archive_write(archive, &json);
        const Weir__ArchiveSettings *settings = whole_archive_status(archive)->settings;
        json_string(&json, "recovery_key", settings != NULL ? settings->recovery_key : "");
        json_bool(&json, "has_ca", settings != NULL && settings->recovery_ca.len > 0);
        site_write(whole_archive_status(archive), &json);
        json_object_end(&json);
        code = program_print_json(program, &json);
    } else if (archive->is_set ||
               (shows_standby && whole_archive_status(archive)->own_report != NULL)) {
        code = print(program, archive);
    } else if (whole_archive_status(archive)->own_report != NULL) {
        (void)printf("this cluster is a standby: see weirctl site status\n");
    } else {
        (void)printf("the cluster has no archive; weirctl archive set --target NAME sets one up\n");
    }
    weir_archive_free(archive);
    return code;
}

int run_archive_status(struct program *program, const char *const *words)
{
    (void)words;
    return archive_show(program, false, print_status);
}

int run_archive_restore_status(struct program *program, const char *const *words)
{
    (void)words;
    return archive_show(program, false, print_restore);
}
