#include "apps/cli/iam/audit_archived.h"

#include <stdio.h>
#include <weir/reader.h>

#include "base/audit_stream.h"
#include "base/date.h"
#include "base/minmax.h"
#include "client/admin/whole.h"
#include "proto/schema/audit_line.h"

enum { KEPT_BYTES = 16 * 1024 * 1024, CLOCKS_DIFFER_MS = 60000, READ_MS = 5000 };

struct search {
    const struct program *program;
    const Weir__AuditQuery *query;
    char stream[AUDIT_STREAM_NAME_BYTES];
    uint64_t first_ms; /* when the first record that was read had arrived */
    struct audit_archived *out;
};

static void fail_search(struct search *s, enum weir_status status, const char *text)
{
    s->out->failure.status = status;
    (void)snprintf(s->out->failure.text, sizeof(s->out->failure.text), "%s", text);
}

static void raise_time(char latest[AUDIT_TIME_BYTES], struct bytes line)
{
    const struct bytes time = audit_time(line);
    if (!audit_is_before(time, latest)) {
        (void)snprintf(latest, AUDIT_TIME_BYTES, "%.*s", (int)min_u64(time.size, 20),
                       (const char *)time.data);
    }
}

/* Removes it from `text`. */
static struct bytes take_line(struct bytes *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    const struct bytes line =
        bytes_of(text->data, end == NULL ? text->size : (size_t)(end + 1 - text->data));
    *text = bytes_of(text->data + line.size, text->size - line.size);
    return line;
}

static void take_record(struct search *s, struct bytes text)
{
    struct buf *lines = &s->out->lines;
    while (text.size > 0) {
        const struct bytes line = take_line(&text);
        if (!s->query->changes && audit_is_gap(line) && audit_is_in_period(s->query, line)) {
            raise_time(s->out->gap_at, line);
        }
        if (audit_matches(s->query, line) && buf_append(lines, line.data, line.size) != STATUS_OK) {
            fail_search(s, WEIR_NO_MEMORY, "out of memory");
        }
    }
    if (lines->size > 2 * (size_t)KEPT_BYTES) {
        struct bytes kept = buf_bytes(lines);
        while (kept.size > KEPT_BYTES) {
            raise_time(s->out->cut_at, take_line(&kept));
        }
        memmove(lines->data, kept.data, kept.size);
        lines->size = kept.size;
    }
}

/* From that time to the end; or only until `first_ms` is known. */
static void read_stream(struct search *s, uint64_t from_ms, bool takes_lines)
{
    const struct weir_reader_options options = {.from = WEIR_AT_TIMESTAMP,
                                                .timestamp_ms = max_u64(from_ms, 1),
                                                .confirm_tip = true,
                                                .uncounted = true};
    uint32_t timeout_ms = s->program->timeout != NULL ? s->program->timeout_ms : READ_MS;
    struct weir_error *failure = &s->out->failure;
    struct weir_reader *reader = NULL;
    failure->status =
        weir_reader_open(s->program->client, s->stream, 0, &options, timeout_ms, &reader, failure);
    for (bool is_done = false; failure->status == WEIR_OK && !is_done;) {
        struct weir_records *records = NULL;
        failure->status = weir_reader_get(reader, timeout_ms, &records, failure);
        if (failure->status != WEIR_OK) {
            break;
        }
        if (records->count == 0 && !records->at_tip) {
            fail_search(s, WEIR_UNAVAILABLE,
                        records->archive_error != NULL ? records->archive_error
                                                       : "no answer in time");
        }
        for (size_t i = 0; i < records->count; i++) {
            const struct weir_read_record *record = &records->records[i];
            s->first_ms = s->first_ms != 0 ? s->first_ms : record->position.arrival_ms;
            if (takes_lines) {
                take_record(s, bytes_of(record->data, record->data_size));
            }
        }
        is_done = records->at_tip || !takes_lines;
        weir_records_free(records);
    }
    weir_reader_close(reader);
}

/* Its retention by size may have deleted its first records. */
static bool may_be_trimmed(const struct weir_archive *archive, const char *stream)
{
    for (size_t i = 0; i < archive->stream_count; i++) {
        if (strcmp(archive->streams[i].name, stream) == 0) {
            return archive->streams[i].bytes + archive->streams[i].pending_bytes >
                   (uint64_t)AUDIT_STREAM_MIB * 1024 * 1024 / 2;
        }
    }
    return true;
}

void audit_archived_search(const struct program *program, const Weir__AuditQuery *query,
                           uint64_t from_ms, struct audit_archived *out)
{
    struct search s = {.program = program, .query = query, .out = out};
    struct weir_archive *archive = NULL;
    out->failure.status =
        weir_archive_status(program->client, program->timeout_ms, &archive, &out->failure);
    if (out->failure.status == WEIR_OK && archive->is_set &&
        whole_archive_status(archive)->settings->audit_stream != 0) {
        const Weir__ArchiveSettings *settings = whole_archive_status(archive)->settings;
        (void)snprintf(s.stream, sizeof(s.stream), AUDIT_STREAM_PREFIX "%u",
                       settings->audit_stream);
        read_stream(&s, 0, false);
        if (s.first_ms != 0) {
            read_stream(&s, from_ms - min_u64(from_ms, CLOCKS_DIFFER_MS), true);
        }
        if (s.first_ms != 0 && out->failure.status == WEIR_OK && settings->covers_all &&
            (s.first_ms < from_ms || !may_be_trimmed(archive, s.stream))) {
            (void)date_write(out->since, sizeof(out->since), DATE_ISO, s.first_ms);
        }
    }
    weir_archive_free(archive);
}
