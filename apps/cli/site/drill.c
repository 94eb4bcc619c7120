/* weirctl site drill: has the standby restore everything, and then checks it as a client would
 * (docs/internals/archive.md, A74). */
#include <stdio.h>
#include <unistd.h>

#include <weir/admin.h>
#include <weir/queue.h>
#include <weir/queue_admin.h>
#include <weir/reader.h>

#include "apps/cli/cluster/processes.h"
#include "apps/cli/common/values.h"
#include "apps/cli/site/site.h"
#include "apps/status/aws_ports.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "client/admin/whole.h"
#include "lib/archive/ready.h"
#include "proto/schema/site_rules.h"

enum { DRILL_FIRST_WINDOW_MS = 1000, DRILL_WINDOW_GROWTH = 16 };
enum { DRILL_WORKERS_MS = 20000, DRILL_POLL_US = 250 * 1000, DRILL_CONNECT_MS = 3000 };
enum { DRILL_STUCK_MS = 70000 }; /* longer than a worker repeats a throttled request */

struct drill {
    struct program *program;
    Weir__SiteDrill result;
    struct error failure; /* the first one ends the check */
};

static bool drill_fails(struct drill *drill, const char *kind, const char *name, const char *why)
{
    (void)error_set(&drill->failure, STATUS_CORRUPT, "%s %.80s: %.160s", kind, name, why);
    return false;
}

/* ---- streams ---- */

/* Reads from that time to the shard's end. */
static bool drill_read_since(struct drill *drill, const char *stream, uint32_t shard,
                             uint64_t since_ms, bool *out_has_records)
{
    const struct program *program = drill->program;
    const struct weir_reader_options options = {.from = WEIR_AT_TIMESTAMP,
                                                .timestamp_ms = since_ms,
                                                .confirm_tip = true,
                                                .uncounted = true};
    struct weir_reader *reader = NULL;
    struct weir_error error;
    bool is_sound = weir_reader_open(program->client, stream, shard, &options, program->timeout_ms,
                                     &reader, &error) == WEIR_OK ||
                    drill_fails(drill, "stream", stream, error.text);
    for (bool is_done = false; is_sound && !is_done;) {
        struct weir_records *records = NULL;
        if (weir_reader_get(reader, program->timeout_ms, &records, &error) != WEIR_OK) {
            is_sound = drill_fails(drill, "stream", stream, error.text);
            break;
        }
        *out_has_records |= records->count > 0;
        is_done = records->at_tip || records->ended;
        if (records->count == 0 && !is_done) {
            is_sound = drill_fails(drill, "stream", stream,
                                   records->archive_error != NULL ? records->archive_error
                                                                  : "its records cannot be read");
        }
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return is_sound;
}

/* Looks ever further back for each shard's last records. */
static bool drill_check_stream(struct drill *drill, const Weir__ArchiveStatus__Stream *restored)
{
    const struct program *program = drill->program;
    struct weir_stream *stream = NULL;
    struct weir_error error;
    if (weir_stream_describe(program->client, restored->name, false, program->timeout_ms, &stream,
                             &error) != WEIR_OK) {
        return drill_fails(drill, "stream", restored->name, error.text);
    }
    uint64_t most_ms = restored->restored_most_ms;
    uint64_t span_ms = most_ms - min_u64(most_ms, stream->created_ms);
    bool is_sound = true;
    for (uint32_t i = 0; i < stream->shard_count && is_sound; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        bool is_done = strcmp(shard->state, "DELETED") == 0 || strcmp(shard->state, "WAITING") == 0;
        drill->result.shards += !is_done;
        for (uint64_t back_ms = DRILL_FIRST_WINDOW_MS; is_sound && !is_done;
             back_ms *= DRILL_WINDOW_GROWTH) {
            is_done = back_ms > span_ms;
            is_sound = drill_read_since(drill, stream->name, shard->number,
                                        most_ms - min_u64(most_ms, back_ms), &is_done);
        }
    }
    weir_stream_free(stream);
    return is_sound;
}

static bool drill_check_streams(struct drill *drill)
{
    struct weir_archive *archive = NULL;
    struct weir_error error;
    if (weir_archive_status(drill->program->client, drill->program->timeout_ms, &archive, &error) !=
        WEIR_OK) {
        return drill_fails(drill, "the", "archive", error.text);
    }
    const Weir__ArchiveStatus *status = whole_archive_status(archive);
    bool is_sound = true;
    for (size_t i = 0; i < archive->problem_count && is_sound; i++) {
        is_sound = archive->problems[i].kind == WEIR_ARCHIVE_LOST ||
                   drill_fails(drill, "stream", archive->problems[i].stream,
                               "its archive is damaged: see weirctl archive status");
    }
    for (size_t i = 0; i < status->n_streams && is_sound; i++) {
        is_sound = stream_is_internal(status->streams[i]->name) ||
                   drill_check_stream(drill, status->streams[i]);
    }
    weir_archive_free(archive);
    return is_sound;
}

/* ---- queues ---- */

/* Counting needs all of its ledgers loaded, and a message's body comes from the archive. */
static bool drill_check_queue(struct drill *drill, const char *name)
{
    const struct weir_queue_query queries[] = {{.type = WEIR_QUEUE_COUNTS},
                                               {.type = WEIR_QUEUE_PEEK, .max_messages = 1}};
    for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++) {
        struct weir_queue_view *view = NULL;
        struct weir_error error;
        if (weir_queue_inspect(drill->program->client, name, &queries[i],
                               drill->program->timeout_ms, &view, &error) != WEIR_OK) {
            return drill_fails(drill, "queue", name, error.text);
        }
        weir_queue_view_free(view);
    }
    drill->result.queues++;
    return true;
}

static bool drill_check_queues(struct drill *drill)
{
    struct weir_queue_request request = {.action = WEIR_QUEUE_LIST};
    struct weir_queues *page = NULL;
    bool is_sound = true;
    do {
        struct weir_queues *previous = page;
        struct weir_error error;
        request.after = previous != NULL ? previous->next : NULL;
        page = NULL;
        is_sound = weir_queue_admin(drill->program->client, &request, drill->program->timeout_ms,
                                    &page, &error) == WEIR_OK ||
                   drill_fails(drill, "the", "list of queues", error.text);
        weir_queues_free(previous);
        for (size_t i = 0; page != NULL && i < page->count && is_sound; i++) {
            is_sound = drill_check_queue(drill, page->queues[i].name);
        }
    } while (is_sound && page != NULL && page->next[0] != '\0');
    weir_queues_free(page);
    return is_sound;
}

/* ---- the restore ---- */

struct drill_start {
    struct drill *drill;
    bool is_earlier; /* it shows an earlier time */
};

/* All shards are restored, or the drill has failed because one waits for an object. */
static bool drill_restore_has_ended(const Weir__ArchiveStatus *status, const void *context,
                                    struct error *progress)
{
    static const Weir__SiteStart__Kind kind = START_KIND(DRILL);
    const struct drill_start *start = context;
    const Weir__Site *site = status->site;
    for (size_t i = 0; site != NULL && site->fence == SITE_FENCE(DRILL) && i < status->n_workers;
         i++) {
        if (status->shards_restoring > 0 && status->workers[i]->failing_ms >= DRILL_STUCK_MS) {
            (void)error_set(&start->drill->failure, STATUS_CORRUPT, "%s",
                            status->workers[i]->error);
            return true;
        }
    }
    if (start->is_earlier && site != NULL && site->fence == SITE_FENCE(STANDBY) &&
        site->next == NULL) {
        (void)error_set(
            progress, STATUS_NOT_FOUND,
            "the store has no state of that time that this site can open. If the "
            "cluster key was rotated since, add the former key to its cluster-key-file");
        return false;
    }
    return site_is_restored(status, &kind, progress);
}

/* ---- protocols, workers and room ---- */

/* Every process has started over for the drill, and must find the restored cluster. */
static bool drill_check_services(struct drill *drill)
{
    char lacks[STANDBY_LACKS_BYTES] = "";
    for (uint64_t until_ms = clock_steady_ms() + DRILL_WORKERS_MS;; (void)usleep(DRILL_POLL_US)) {
        AUTO(arena_release) struct arena arena = {0};
        struct weir_error error;
        const Weir__ArchiveStatus *status =
            site_ask_status(drill->program, drill->program->timeout_ms, &arena, &error);
        if (status == NULL || status->own_report == NULL) {
            return drill_fails(drill, "the", "site",
                               status == NULL ? error.text : "its drill has ended");
        }
        if ((standby_readiness(status, status->own_report).troubles & STANDBY_SERVES_LESS) == 0) {
            return true;
        }
        if (clock_steady_ms() >= until_ms) {
            standby_lacks_text(status->own_report, lacks);
            (void)error_set(&drill->failure, STATUS_CORRUPT, "%s", lacks);
            return false;
        }
    }
}

static bool drill_check_ports(struct drill *drill)
{
    AUTO(processes_release) struct processes processes = {0};
    struct weir_error error;
    struct error why;
    if (processes_ask(drill->program, WEIR_PROCESS_SUMMARY, NULL, NULL, DRILL_CONNECT_MS,
                      &processes, &error) != WEIR_OK) {
        return drill_fails(drill, "the", "brokers", error.text);
    }
    enum status status = client_ports_try(&processes, DRILL_CONNECT_MS, &why);
    if (status == STATUS_UNAVAILABLE) {
        (void)fprintf(
            stderr,
            "warning: %s. Nor can any other broker's: repeat the drill on a machine in the clients' network\n",
            why.text);
    } else if (status != STATUS_OK) {
        drill->failure = why;
    }
    return status == STATUS_OK || status == STATUS_UNAVAILABLE;
}

int run_site_drill(struct program *program, const char *const *words)
{
    struct drill drill = {.program = program, .result = WEIR__SITE_DRILL__INIT};
    Weir__SiteControl request = WEIR__SITE_CONTROL__INIT;
    struct values values = {.program = program};
    request.action = WEIR__SITE_CONTROL__ACTION__DRILL;
    request.at_ms = values_time(&values, "--at", 0);
    values_require(&values, request.at_ms != 0 || values_text(&values, "--at") == NULL,
                   "--at needs a time after 1970");
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? site_control(program, &request) : code;
    const struct drill_start start = {&drill, request.at_ms != 0};
    code = code == EXIT_CODE_OK ? site_await(program, drill_restore_has_ended, &start) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    bool has_passed = drill.failure.status == STATUS_OK && drill_check_streams(&drill) &&
                      drill_check_queues(&drill) && drill_check_services(&drill) &&
                      drill_check_ports(&drill);
    drill.result.failure = drill.failure.text;
    request.action = WEIR__SITE_CONTROL__ACTION__DRILLED;
    request.drill = &drill.result;
    code = site_control(program, &request);
    code = code == EXIT_CODE_OK ? run_site_status(program, words) : code;
    return code != EXIT_CODE_OK || has_passed
               ? code
               : program_fail(program, WEIR_CORRUPT, "the drill has failed: %s",
                              drill.failure.text);
}
