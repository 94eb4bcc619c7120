/* Whether a reader's retries have been failing for long, and why. */
#include <stdio.h>
#include <string.h>

#include "client/reader/reader.h"

void reader_note_reply(struct weir_reader *reader, enum status status,
                       const struct session_reply *reply)
{
    if (status == STATUS_OK) {
        reader->failures = 0;
        reader->failing_ms = reader->failed_ms = 0;
        reader->refusal.status = STATUS_OK;
        reader->archive_error[0] = '\0';
        return;
    }
    bool is_of_archive = reply->hint != NULL && strcmp(reply->hint, SESSION_HINT_ARCHIVE) == 0;
    if (is_of_archive) {
        (void)snprintf(reader->archive_error, sizeof(reader->archive_error), "%s",
                       reply->error.text);
    }
    bool is_of_network = status == STATUS_TIMEOUT || status == STATUS_UNAVAILABLE ||
                         status == STATUS_UNCERTAIN || status == STATUS_NOT_LEADER;
    if (is_of_archive ||
        (!is_of_network && status != STATUS_CANCELLED && status != STATUS_EXPIRED)) {
        (void)error_set(&reader->refusal, status, "%s",
                        reply->error.text[0] != '\0' ? reply->error.text : status_text(status));
    }
}

bool reader_is_unreachable(const struct weir_reader *reader)
{
    return reader->failed_ms >= reader->failing_ms + UNREACHABLE_MS;
}

bool reader_is_unanswered(const struct weir_reader *reader)
{
    return reader_is_unreachable(reader) && reader->refusal.status == STATUS_OK;
}

void reader_why_failing(const struct weir_reader *reader, struct weir_error *out)
{
    if (reader->refusal.status != STATUS_OK) {
        (void)handle_error(out, reader->refusal.status, "%s", reader->refusal.text);
        return;
    }
    const char *why = cluster_broker_trouble(reader->client->cluster, reader->target);
    (void)handle_error(out, STATUS_UNAVAILABLE, "no broker answers reads of shard %u of '%s': %s",
                       reader->shard, reader->opening.name,
                       why[0] != '\0' ? why
                                      : "check weirctl health, and the network to the brokers");
}
