#include "apps/cli/iam/audit_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/iam/iam.h"
#include "base/date.h"
#include "proto/schema/audit_line.h"

enum { ANSWER_MS = 10000 };

static struct bytes text_of(const struct node *of, const char *name)
{
    const struct node *node = node_get(of, name);
    return node == NULL ? bytes_of_string("") : node->text;
}

static void add_event(struct events *events, const struct event *event)
{
    if (events->count == events->capacity) {
        size_t capacity = 2 * events->capacity + 64;
        struct event *grown = realloc(events->event, capacity * sizeof(*grown));
        if (grown == NULL) {
            events->failed = true;
            return;
        }
        events->event = grown;
        events->capacity = capacity;
    }
    events->event[events->count++] = *event;
}

static void read_line(struct arena *arena, struct events *events, struct bytes line)
{
    const struct node *root = NULL;
    struct error error;
    if (node_parse(arena, line, 16, &root, &error) != STATUS_OK) {
        return; /* cut off in the middle, when a disk was full */
    }
    const struct node *ours = node_get(root, "weir"), *resources = node_get(root, "resources");
    struct bytes unsaid = text_of(ours, "unsaid");
    struct event event = {
        .time = text_of(root, "eventTime"),
        .arn = text_of(node_get(root, "userIdentity"), "arn"),
        .action = text_of(ours, "action"),
        .resource = text_of(resources == NULL ? NULL : resources->first, "ARN"),
        .why = text_of(ours, "why"),
        .statement = text_of(ours, "statement"),
        .line = line,
        .key = text_of(node_get(root, "userIdentity"), "accessKeyId"),
        .certificate = text_of(node_get(root, "userIdentity"), "certificate"),
        .source = text_of(root, "sourceIPAddress"),
        .error = text_of(root, "errorCode"),
        .subject = text_of(node_get(root, "userIdentity"), "subject"),
        .count = 1 + (unsaid.size == 0 ? 0 : strtoull((const char *)unsaid.data, NULL, 10))};
    bool names_more = bytes_equal(event.resource, bytes_of_string("*")) && resources != NULL &&
                      resources->first->next != NULL;
    event.changed = names_more ? text_of(resources->first->next, "ARN") : event.resource;
    add_event(events, &event);
}

static void note_lack(struct lack *lack, const char *time, const char *process)
{
    if (strcmp(time, lack->time) > 0) {
        (void)snprintf(lack->time, sizeof(lack->time), "%s", time);
        (void)snprintf(lack->process, sizeof(lack->process), "%s", process);
    }
}

static void read_answer(const Weir__AuditQuery *query, const char *process, struct bytes text,
                        struct audit_coverage *coverage, struct arena *arena, struct events *out)
{
    enum { OLD_ANSWER_BYTES = 4 * 1000 * 1000 }; /* an older process may have cut a longer one */
    if (!coverage->is_known && text.size > OLD_ANSWER_BYTES &&
        !audit_is_before(audit_time(text), query->from)) {
        (void)snprintf(coverage->cut_at, sizeof(coverage->cut_at), "%.20s",
                       (const char *)audit_time(text).data);
    }
    note_lack(&out->cut, coverage->cut_at, process);
    note_lack(&out->gap, coverage->gap_at, process);
    if (strcmp(coverage->kept_since, query->from) >= 0) {
        note_lack(&out->deleted, coverage->kept_since, process);
    }
    for (size_t at = 0; at < text.size;) {
        const struct bytes line =
            bytes_of(text.data + at, strcspn((const char *)text.data + at, "\n"));
        if (audit_matches(query, line)) { /* older processes send more */
            read_line(arena, out, line);
        }
        at += line.size + 1;
    }
}

/* Lines of the processes come before equal ones of the copy. */
static int by_line(const void *left, const void *right)
{
    const struct event *a = left, *b = right;
    int order = a->line.size != b->line.size ? (a->line.size > b->line.size ? 1 : -1)
                                             : memcmp(a->line.data, b->line.data, a->line.size);
    return order != 0 ? order : (int)a->is_copy - (int)b->is_copy;
}

/* Adds the lines that only the archive's copy has. */
static void add_archived(const struct program *program, const Weir__AuditQuery *query,
                         uint64_t from_ms, struct arena *arena, struct events *out)
{
    size_t own = out->count, kept = 0;
    audit_archived_search(program, query, from_ms, &out->archived);
    const struct bytes text = arena_copy(arena, buf_bytes(&out->archived.lines));
    buf_release(&out->archived.lines);
    note_lack(&out->cut, out->archived.cut_at, "the archive");
    for (size_t at = 0, size = 0; at < text.size && !arena->failed; at += size + 1) {
        size = strcspn((const char *)text.data + at, "\n");
        read_line(arena, out, bytes_of(text.data + at, size));
    }
    if (out->count == own) {
        return;
    }
    for (size_t i = own; i < out->count; i++) {
        out->event[i].is_copy = true;
    }
    qsort(out->event, out->count, sizeof(*out->event), by_line);
    for (size_t i = 0; i < out->count; i++) {
        if (kept == 0 || !out->event[i].is_copy ||
            !bytes_equal(out->event[i].line, out->event[kept - 1].line)) {
            out->event[kept++] = out->event[i];
        }
    }
    out->count = kept;
}

int audit_events_read(struct program *program, const Weir__AuditQuery *query, uint64_t from_ms,
                      struct processes *processes, struct arena *arena, struct events *out)
{
    struct weir_error error;
    struct weir_cluster *cluster;
    if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    enum weir_status status =
        processes_prepare(cluster, WEIR_PROCESS_AUDIT, NULL, NULL, processes, &error);
    processes->cluster = cluster;
    struct audit_coverage *coverage = arena_take(arena, (processes->count + 1) * sizeof(*coverage));
    if (coverage == NULL) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    if (status != WEIR_OK ||
        admin_search_audit(program->client, processes->asks, processes->count, query,
                           program->timeout != NULL ? program->timeout_ms : ANSWER_MS,
                           processes->answers, coverage, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    for (size_t i = 0; i < processes->count; i++) {
        const struct weir_process_answer *answer = &processes->answers[i];
        if (answer->error.status != WEIR_OK) {
            (void)fprintf(stderr, "weirctl: %s\n", answer->error.text);
            out->reason = out->unread++ == 0 ? answer->error.status : out->reason;
        } else {
            read_answer(query, processes->asks[i].name, bytes_of(answer->text, answer->text_bytes),
                        &coverage[i], arena, out);
        }
    }
    if (out->unread > 0 && out->unread == processes->count) {
        return program_fail(program, out->reason, "no audit log could be read");
    }
    add_archived(program, query, from_ms, arena, out);
    return out->failed || arena->failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                                        : EXIT_CODE_OK;
}

/* A broker's log is on its first disk, and the first that it ever had is generation 1. */
static bool has_its_first_disk(const struct weir_cluster *cluster, const char *name)
{
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (strcmp(cluster->brokers[i].name, name) == 0) {
            return cluster->brokers[i].disk_gen == 1;
        }
    }
    return false;
}

/* Only its stored text tells whether an event took a log away, and whose. */
static bool takes_a_log(const struct weir_cluster *cluster, const struct weir_event *event,
                        char out[WEIR_NODE_NAME_BYTES])
{
    const char *text = event->text;
    static_assert(WEIR_NODE_NAME_BYTES > 23, "the formats fit");
    if (strcmp(event->topic, "member") != 0 ||
        (sscanf(text, "disk %*s of %23s", out) != 1 && sscanf(text, "%23s", out) != 1)) {
        return false;
    }
    if (strstr(text, " started without disk ") != NULL || strstr(text, " has failed") != NULL) {
        return !has_its_first_disk(cluster, out);
    }
    if (strstr(text, " was restored from its archive") != NULL) {
        (void)snprintf(out, WEIR_NODE_NAME_BYTES, "the whole cluster");
        return true;
    }
    return strstr(text, " was removed") != NULL || strstr(text, " an empty disk") != NULL ||
           strstr(text, " an empty or outdated directory") != NULL;
}

/* These topics have bounds of their own. Events of all others expire in order, with those of members. */
static bool expires_by_itself(const char *topic)
{
    return strcmp(topic, "leader") == 0 || strcmp(topic, "move") == 0 ||
           strcmp(topic, "queue") == 0 || strcmp(topic, "topic") == 0;
}

int audit_events_note_losses(struct program *program, const struct weir_cluster *cluster,
                             uint64_t from_ms, struct events *out)
{
    static const struct weir_permission needed = {"weir:ListEvents", "*"};
    struct weir_identity *identity = NULL;
    struct weir_events *told = NULL;
    struct weir_error error;
    if (weir_identity_get(program->client, &needed, 1, program->timeout_ms, &identity, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    bool may_list = identity->allowed[0];
    weir_identity_free(identity);
    if (may_list && weir_events_get(program->client, &(struct weir_events_query){0},
                                    program->timeout_ms, &told, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    out->may_hide_losses = true;
    for (size_t i = 0; told != NULL && i < told->count; i++) {
        const struct weir_event *event = &told->events[i];
        char process[WEIR_NODE_NAME_BYTES], time[DATE_ISO_BYTES];
        if (event->number == 1 || (event->time_ms < from_ms && !expires_by_itself(event->topic))) {
            out->may_hide_losses = false;
        }
        if (event->time_ms >= from_ms && takes_a_log(cluster, event, process)) {
            date_write(time, sizeof(time), DATE_ISO, event->time_ms);
            bool is_copied =
                out->archived.since[0] != '\0' && strcmp(out->archived.since, time) <= 0;
            note_lack(is_copied ? &out->replaced : &out->lost, time, process);
        }
    }
    if (out->replaced.time[0] != '\0') {
        note_lack(&out->gap, out->archived.gap_at, "the archive");
    }
    weir_events_free(told);
    return EXIT_CODE_OK;
}

/* Whether anything was said. */
static bool tell_lacks(const struct events *events)
{
    if (events->deleted.time[0] != '\0') {
        (void)fprintf(stderr,
                      "weirctl: %s no longer retains all records from before %s (audit-bytes)\n",
                      events->deleted.process, events->deleted.time);
    }
    if (events->gap.time[0] != '\0') {
        (void)fprintf(
            stderr,
            "weirctl: %s left out records, last at %s: refusals flooded it, or it could not write\n",
            events->gap.process, events->gap.time);
    }
    if (events->cut.time[0] != '\0') {
        (void)fprintf(stderr, "weirctl: the records of %s up to %s did not fit into its answer\n",
                      events->cut.process, events->cut.time);
    }
    if (events->lost.time[0] != '\0') {
        (void)fprintf(stderr,
                      "weirctl: records of %s from before %s are missing: it was removed, lost "
                      "a disk, or was restored\n",
                      events->lost.process, events->lost.time);
    }
    if (events->archived.failure.status != WEIR_OK) {
        (void)fprintf(stderr, "weirctl: the archive's copy of the audit logs cannot be read: %s\n",
                      events->archived.failure.text);
    }
    if (events->replaced.time[0] != '\0') {
        (void)fprintf(stderr,
                      "weirctl: records of %s from before %s come from the archive, which lacks "
                      "the last moments before a failure\n",
                      events->replaced.process, events->replaced.time);
    }
    return events->deleted.time[0] != '\0' || events->gap.time[0] != '\0' ||
           events->cut.time[0] != '\0' || events->lost.time[0] != '\0';
}

int audit_events_finish(const struct program *program, const struct events *events, bool needs_all,
                        int code)
{
    (void)fflush(stdout);
    if (code == EXIT_CODE_OK && needs_all && events->may_hide_losses) {
        (void)fprintf(stderr, "weirctl: cannot tell whether a removed process or a lost disk had "
                              "records: that needs weir:ListEvents, and events as old as --from\n");
    }
    if (code == EXIT_CODE_OK && tell_lacks(events) && needs_all && events->unread == 0) {
        return program_fail(program, WEIR_EXPIRED, "this is incomplete");
    }
    return code != EXIT_CODE_OK || events->unread == 0
               ? code
               : program_fail(program, events->reason,
                              "this is incomplete: %zu of the audit logs could not be read",
                              events->unread);
}
