/* What deliveries do, by their definitions and the reports of their workers. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/text.h"
#include "apps/cli/delivery/delivery.h"
#include "apps/status/counts.h"
#include "apps/status/judge.h"
#include "base/cleanup.h"
#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/tables.h"
#include "lib/record/unmatched.h"

/* Of all workers that deliver a part of it. */
struct view {
    struct spec spec;
    struct report sum;
    struct flow_counts counts;
    struct unmatched unmatched;
    size_t workers;
    const char *state;
    bool behind_known;
    uint32_t unreadable_shards;
};

static void add_report(const struct weir_report *from, struct view *to)
{
    struct report one;
    if (report_parse(bytes_of(from->body, from->body_size), &one) != STATUS_OK) {
        return; /* of a newer worker */
    }
    to->workers++;
    unmatched_add_from_report(&to->unmatched, bytes_of(from->body, from->body_size));
    to->sum.shards += one.shards;
    to->sum.records += one.records;
    to->sum.bytes += one.bytes;
    to->sum.objects += one.objects;
    to->sum.object_bytes += one.object_bytes;
    to->sum.gaps += one.gaps;
    to->sum.rounded += one.rounded;
    if (one.snapshots > to->sum.snapshots) {
        to->sum.snapshots = one.snapshots;
        to->sum.manifests = one.manifests;
    }
    to->sum.behind_records += one.behind_records;
    to->sum.behind_bytes += one.behind_bytes;
    to->sum.behind_is_estimate |= one.behind_is_estimate;
    to->sum.behind_ms = one.behind_ms > to->sum.behind_ms ? one.behind_ms : to->sum.behind_ms;
    if (one.trouble[0] != '\0') {
        memcpy(to->sum.trouble, one.trouble, sizeof(to->sum.trouble));
    }
}

/* The status of the cluster if any of its shards is out of service, for weir_cluster_free(); else
 * NULL. */
static struct weir_cluster *get_outage(const struct program *program)
{
    struct weir_cluster *cluster;
    struct weir_error error;
    if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) != WEIR_OK) {
        return NULL;
    }
    if (cluster->shards_without_leader + cluster->shards_without_majority == 0) {
        weir_cluster_free(cluster);
        return NULL;
    }
    return cluster;
}

static bool is_out_of_service(const struct weir_cluster *cluster, const struct weir_shard *shard)
{
    uint32_t present = 0;
    for (uint32_t i = 0; i < shard->replica_count; i++) {
        for (size_t b = 0; b < cluster->broker_count; b++) {
            const struct weir_broker_status *broker = &cluster->brokers[b];
            present +=
                broker->id == shard->replicas[i].broker_id && !judge_is_away(cluster, broker);
        }
    }
    return strcmp(shard->state, "DELETED") != 0 &&
           (shard->leader[0] == '\0' || 2 * present <= shard->replica_count ||
            cluster->shards_without_majority == cluster->shards);
}

/* A worker reports what it has read: of shards that it cannot read it knows nothing. */
static void look_at_source(const struct program *program, const struct weir_cluster *outage,
                           struct view *view)
{
    struct weir_stream *stream;
    struct weir_error error;
    uint32_t stopped = 0;
    if (weir_stream_describe(program->client, view->spec.source, false, program->timeout_ms,
                             &stream, &error) != WEIR_OK) {
        return;
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        stopped += is_out_of_service(outage, &stream->shards[i]) ? 1 : 0;
    }
    weir_stream_free(stream);
    view->unreadable_shards = stopped;
    view->behind_known = view->behind_known && stopped == 0;
    if (stopped > 0 && view->sum.trouble[0] == '\0') {
        (void)snprintf(view->sum.trouble, sizeof(view->sum.trouble),
                       "%u shard%s of its stream cannot be read: see weirctl health", stopped,
                       stopped == 1 ? "" : "s");
    }
}

static void view_of(const struct program *program, const struct weir_definitions *list,
                    const struct weir_definition *row, const struct weir_cluster *outage,
                    struct view *out)
{
    struct error why;
    memset(out, 0, sizeof(*out));
    status_ignore(spec_parse(bytes_of(row->body, row->body_size), &out->spec, &why),
                  "written by a newer weirctl: only known settings are shown");
    for (size_t i = 0; i < list->report_count; i++) {
        if (list->reports[i].definition == row->id) {
            add_report(&list->reports[i], out);
        }
    }
    unmatched_sort(&out->unmatched);
    out->behind_known = !row->paused && out->workers > 0;
    if (outage != NULL && !out->spec.from_queue) {
        look_at_source(program, outage, out);
    }
    out->state = row->paused                   ? "paused"
                 : out->workers == 0           ? "no worker"
                 : out->sum.trouble[0] != '\0' ? "waiting"
                 : out->sum.behind_records > 0 ? "delivering"
                                               : "idle";
}

/* The counts can be a few seconds older than the reports. */
static void add_counts(struct view *view, struct flow_counts counts)
{
    view->counts = counts;
    view->counts.is_pending_inexact |= view->sum.behind_is_estimate != 0;
}

static void print_tables(const struct spec *spec)
{
    struct spec_table table;
    for (struct bytes rest = bytes_of_string(spec->tables); spec_next_table(&rest, &table);) {
        (void)printf("  table       %.*s%s%.*s\n", (int)table.name.size,
                     (const char *)table.name.data,
                     table.unique_keys.size > 0 ? ", by the keys " : "",
                     (int)table.unique_keys.size, (const char *)table.unique_keys.data);
    }
}

/* Those that differ from their defaults, and the interval. Adds a member for each, or without `json`
 * prints a line. */
static void show_options(const struct spec *spec, struct json *json)
{
    static char text[SPEC_OPTION_TEXT_BYTES];
    for (size_t i = 0; i < SPEC_OPTION_COUNT; i++) {
        const char *name = spec_options[i].row.name;
        bool is_shown = spec_option_text(&spec_options[i], spec, TARGET_TYPES, text) ||
                        (strcmp(name, "interval") == 0 && !spec->from_queue);
        if (!is_shown || (spec->has_mapping && strcmp(name, "retry-delay") == 0)) {
            continue; /* a mapping follows the queue's visibility timeout */
        }
        if (json != NULL) {
            json_string(json, name, text);
        } else if (strcmp(name, "table") == 0 && spec_has_several_tables(spec)) {
            print_tables(spec);
        } else {
            (void)printf("  %-11s %s\n", name, text);
        }
    }
}

static void write_view(const struct weir_definition *row, const struct view *view,
                       struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "name", row->name);
    json_string(json, "state", view->state);
    json_number(json, "version", row->version);
    json_number(json, "run", row->run);
    json_number(json, "workers", view->workers);
    json_bool(json, "behind_known", view->behind_known);
    json_number(json, "unreadable_shards", view->unreadable_shards);
    json_key(json, bytes_of_string("definition"));
    spec_write(&view->spec, json);
    json_object_begin(json, "options");
    show_options(&view->spec, json);
    json_object_end(json);
    json_key(json, bytes_of_string("report"));
    report_write(&view->sum, json);
    flow_counts_write(&view->counts, json);
    json_number(json, "gaps", view->sum.gaps);
    json_number(json, "rounded", view->sum.rounded);
    if (view->sum.snapshots > 0) {
        json_number(json, "snapshots", view->sum.snapshots);
        json_number(json, "manifests", view->sum.manifests);
    }
    unmatched_write(&view->unmatched, "unmatched", json);
    json_object_end(json);
}

static int print_list(const struct program *program, const struct weir_definitions *list)
{
    static const char *const headings[] = {"NAME",     "SOURCE",   "TARGET",  "STATE",
                                           ">RECORDS", ">OBJECTS", ">BEHIND", "PROBLEM"};
    struct json json = {0};
    struct table table;
    struct view view;
    struct weir_cluster *outage = list->count > 0 ? get_outage(program) : NULL;
    AUTO(counts_release) struct counts_list counts = {0};
    counts_of_definitions(
        &(struct probe){.client = program->client, .timeout_ms = program->timeout_ms},
        FLOW_KIND(DELIVERY), list, &counts);
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    json_object_begin(&json, NULL);
    json_array_begin(&json, "deliveries");
    for (size_t i = 0; i < list->count; i++) {
        view_of(program, list, &list->definitions[i], outage, &view);
        add_counts(&view, counts_at(&counts, i));
        bool good = strcmp(view.state, "delivering") == 0 || strcmp(view.state, "idle") == 0;
        write_view(&list->definitions[i], &view, &json);
        table_add(&table, TABLE_PLAIN, "%s", list->definitions[i].name);
        table_add(&table, TABLE_PLAIN, "%s", view.spec.source);
        table_add(&table, TABLE_PLAIN, "%s", view.spec.target);
        table_add(&table, good ? TABLE_GOOD : TABLE_BAD, "%s", view.state);
        table_add(&table, TABLE_PLAIN, "%llu",
                  (unsigned long long)(view.counts.is_known ? view.counts.of[OUTCOME_DELIVERED]
                                                            : view.sum.records));
        table_add(&table, TABLE_PLAIN, "%llu", (unsigned long long)view.sum.objects);
        table_add(&table, TABLE_PLAIN, view.behind_known ? "%s%llu" : "?",
                  flow_counts_mark(&view.counts), (unsigned long long)view.sum.behind_records);
        table_add(&table, TABLE_PLAIN, "%s", view.sum.trouble);
    }
    weir_cluster_free(outage);
    json_array_end(&json);
    json_object_end(&json);
    return program_print_either(program, &json, &table);
}

int run_delivery_list(struct program *program, const char *const *words)
{
    (void)words;
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                .definition = {.kind = SPEC_KIND},
                                                .bodies = true,
                                                .want_reports = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = print_list(program, list);
    weir_definitions_free(list);
    return code;
}

/* The members of records that had no column, the most frequent ones by name. */
static void print_unmatched(const struct unmatched *unmatched)
{
    enum { NAMES_SHOWN = 10 };
    uint64_t rest = unmatched_total(unmatched);
    for (size_t i = 0; i < unmatched->count && i < NAMES_SHOWN; i++) {
        (void)printf("%s%s (%llu)", i == 0 ? "  no column   " : ", ", unmatched->names[i].name,
                     (unsigned long long)unmatched->names[i].count);
        rest -= unmatched->names[i].count;
    }
    if (rest > 0) {
        (void)printf(", others (%llu)", (unsigned long long)rest);
    }
    if (unmatched->count > 0) {
        (void)printf("\n");
    }
}

static void print_table_history(const struct report *sum)
{
    enum { MANY_SNAPSHOTS = 1500, MANY_MANIFESTS = 1000 };
    if (sum->snapshots > 0) {
        (void)printf(
            "  snapshots   %llu%s\n  manifests   %llu%s\n", (unsigned long long)sum->snapshots,
            sum->snapshots > MANY_SNAPSHOTS
                ? ", which slow down every commit: expire the table's snapshots"
                : "",
            (unsigned long long)sum->manifests,
            sum->manifests > MANY_MANIFESTS ? ", which slow down every commit: compact the table"
                                            : "");
    }
}

static void print_settings(const struct weir_definition *row, const struct view *view)
{
    const struct report *sum = &view->sum;
    show_options(&view->spec, NULL);
    if (view->spec.has_patterns) {
        (void)printf("  filter      the mapping's FilterCriteria\n");
    }
    (void)printf("  version     %u, run %u\n  workers     %zu, with %llu shards\n", row->version,
                 row->run, view->workers, (unsigned long long)sum->shards);
    if (!view->spec.invokes && !spec_keeps_keys(&view->spec)) {
        char mean[TEXT_SIZE_BYTES];
        text_size(sum->objects == 0 ? 0 : sum->object_bytes / sum->objects, mean);
        (void)printf("  objects     %llu of %s on average, by these workers\n",
                     (unsigned long long)sum->objects, mean);
    }
}

static void print_view(const struct weir_definition *row, const struct view *view)
{
    const struct report *sum = &view->sum;
    char behind[TEXT_SIZE_BYTES], counts[FLOW_COUNTS_TEXT_BYTES];
    text_size(sum->behind_bytes, behind);
    (void)printf("%s: %s\n", row->name, view->state);
    print_settings(row, view);
    if (view->spec.until_ms != 0) {
        char from[TEXT_TIME_BYTES], until[TEXT_TIME_BYTES];
        text_time(view->spec.from_ms, from);
        text_time(view->spec.until_ms, until);
        (void)printf("  repeats     from %s to %s\n", from, until);
    }
    (void)printf("  records     %s\n", flow_counts_text(&view->counts, counts));
    if (view->counts.reason[0] != '\0') {
        (void)printf("  reason      %s\n", view->counts.reason);
    }
    if (view->behind_known) {
        (void)printf("  behind      %s%llu records, %s\n", flow_counts_mark(&view->counts),
                     (unsigned long long)sum->behind_records, behind);
    } else {
        (void)printf("  behind      ?\n");
    }
    print_unmatched(&view->unmatched);
    print_table_history(sum);
    if (sum->rounded > 0) {
        (void)printf("  rounded     %llu values, by the table's columns\n",
                     (unsigned long long)sum->rounded);
    }
    if (sum->gaps > 0) {
        (void)printf(
            "  gaps        %llu: records had expired or were lost; see the workers' logs\n",
            (unsigned long long)sum->gaps);
    }
    if (sum->trouble[0] != '\0') {
        (void)printf("  problem     %s\n", sum->trouble);
    }
    if (!view->spec.invokes && sum->objects > 0 && sum->object_bytes / sum->objects < 1024 * 1024) {
        (void)printf("Small objects are slow to read: a longer --interval makes larger ones.\n");
    }
}

int run_delivery_describe(struct program *program, const char *const *words)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_GET,
                                                .definition = {.kind = SPEC_KIND, .name = words[0]},
                                                .want_reports = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct view view;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    struct weir_cluster *outage = get_outage(program);
    view_of(program, list, &list->definitions[0], outage, &view);
    AUTO(counts_release) struct counts_list counts = {0};
    counts_of_definitions(
        &(struct probe){.client = program->client, .timeout_ms = program->timeout_ms},
        FLOW_KIND(DELIVERY), list, &counts);
    add_counts(&view, counts_at(&counts, 0));
    weir_cluster_free(outage);
    if (program->json) {
        struct json json = {0};
        write_view(&list->definitions[0], &view, &json);
        code = program_print_json(program, &json);
    } else {
        print_view(&list->definitions[0], &view);
    }
    weir_definitions_free(list);
    return code;
}
