/* The flows of deliveries and SQL applications, and workers that have given their work up. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/definitions/definitions.h"
#include "controller/active/health/flows.h"
#include "controller/active/health/rejected.h"
#include "controller/context/definitions.h"
#include "controller/state/db/flows.h"
#include "lib/delivery/spec/heartbeat.h"
#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/spec.h"
#include "lib/flow/totals.h"
#include "proto/schema/command_version.h"

enum {
    LANE_WHOLE, /* the ids of lanes that are no shards or workers */
    LANE_FIRST_TASK,
    SQL_STAGE_READ = 1,
};

/* ---- JSON, of any release: what is missing is 0 or empty ---- */

static const struct node *parse(struct bytes text, struct arena *arena)
{
    const struct node *tree = NULL;
    return node_parse(arena, text, JSON_DEPTH_MAX, &tree, &(struct error){0}) == STATUS_OK ? tree
                                                                                           : NULL;
}

static const char *text_of(const struct node *object, const char *name, struct arena *arena)
{
    const struct node *member = node_get(object, name);
    const uint8_t *copy = member == NULL ? NULL : arena_copy(arena, member->text).data;
    return copy == NULL ? "" : (const char *)copy;
}

static uint64_t number_of(const struct node *object, const char *name, struct arena *arena)
{
    long long number = strtoll(text_of(object, name, arena), NULL, 10);
    return number > 0 ? (uint64_t)number : 0;
}

/* ---- what matters of a body, which is large, so it is read once for each version ---- */

struct settings {
    struct idmap_node node;
    uint64_t round;
    uint64_t hold_ms;
    bool from_queue, calls_function;
    char inputs[]; /* a delivery's source, or SQL's streams between commas; empty in old SQL */
};

static struct settings *read_settings(const struct controller *c, const Weir__Definition *row)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes body = definition_body(c, row->kind, row->name, &arena, NULL);
    bool is_delivery = strcmp(row->kind, SPEC_KIND) == 0;
    const struct node *sql = is_delivery ? NULL : parse(body, &arena);
    const char *inputs = text_of(sql, "reads", &arena);
    struct spec *spec = arena_take(&arena, sizeof(*spec));
    if (is_delivery && spec != NULL) {
        status_ignore(spec_parse(body, spec, &(struct error){0}), "the known members suffice");
        inputs = spec->source;
    }
    struct settings *out = arena.failed ? NULL : calloc(1, sizeof(*out) + strlen(inputs) + 1);
    if (out == NULL) {
        return NULL;
    }
    memcpy(out->inputs, inputs, strlen(inputs) + 1);
    if (is_delivery) {
        out->hold_ms = spec->from_queue ? spec->retry_delay_ms : spec->interval_ms;
        out->from_queue = spec->from_queue;
        out->calls_function = spec->invokes || spec->function[0] != '\0';
    }
    return out;
}

/* NULL: out of memory. */
static const struct settings *settings_of(struct flows *all, const Weir__Definition *row)
{
    uint64_t key = idmap_mix(row->id) + row->version;
    struct idmap_node *node = idmap_find(&all->settings, key);
    struct settings *settings =
        node != NULL ? CONTAINER_OF(node, struct settings, node) : read_settings(all->c, row);
    if (settings == NULL) {
        return NULL;
    }
    settings->node.key = key;
    settings->round = all->tracker.round;
    if (node == NULL && !idmap_add(&all->settings, &settings->node)) {
        free(settings);
        return NULL;
    }
    return settings;
}

void flows_prune_settings(struct flows *all)
{
    IDMAP_FOR_EACH (node, &all->settings) {
        struct settings *settings = CONTAINER_OF(node, struct settings, node);
        if (settings->round != all->tracker.round) {
            idmap_remove(&all->settings, node);
            free(settings);
        }
    }
}

/* `gap_ms` is 0 from workers up to bc0af23f, whose gaps may be of any age. */
static void add_gaps(struct flow_lane *lane, const struct worker_report *report, uint64_t gaps,
                     uint64_t gap_ms)
{
    if (gaps > 0) {
        uint64_t ago_ms = gap_ms == 0 ? FLOW_REMEMBERED_MS : gap_ms + report->age_ms;
        lane->dropped_ms = lane->dropped == 0 ? ago_ms : min_u64(lane->dropped_ms, ago_ms);
        lane->dropped += gaps;
    }
}

/* ---- deliveries ---- */

static void add_delivery(struct flows *all, const Weir__Definition *row,
                         const struct settings *settings)
{
    char application[DB_LEASE_NAME_BYTES], error[REPORT_TROUBLE_BYTES] = "";
    struct flow *flow = flow_track(&all->tracker, FLOW_KIND(DELIVERY), row->name, "");
    struct flow_lane whole = {.id = LANE_WHOLE,
                              .hold_ms = settings->hold_ms,
                              .has_own_pace = settings->from_queue,
                              .error = error,
                              .is_unattended = true};
    struct flow_skipped skipped = {.ago_ms = UINT64_MAX};
    struct worker_report from;
    for (size_t at = 0; definitions_next_report(all->c, row->id, &at, &from);) {
        struct report report;
        status_ignore(report_parse(from.body, &report), "the known members suffice");
        whole.is_unattended = false;
        whole.runner = whole.is_failing ? whole.runner : from.worker;
        if (!whole.is_failing && report.trouble[0] != '\0') {
            memcpy(error, report.trouble, sizeof(error));
            whole.is_failing = true;
        }
        add_gaps(&whole, &from, report.gaps, report.gap_ms);
        if (report.skipped > 0) {
            skipped.count += report.skipped;
            skipped.ago_ms = min_u64(skipped.ago_ms, report.skipped_ms + from.age_ms);
        }
        if (settings->from_queue) {
            whole.position += report.records;
            whole.waiting = max_u64(whole.waiting, report.behind_records);
            whole.is_estimate |= report.behind_is_estimate != 0;
        }
    }
    if (flow != NULL) {
        skipped.acknowledged = min_u64(flow->skipped.acknowledged, skipped.count);
        flow->skipped = skipped;
    }
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%s", row->name);
    bool has_begun =
        settings->from_queue ||
        flows_add_leases(all, application,
                         (struct lease_lanes){flow, settings->hold_ms, settings->calls_function,
                                              row->paused, false, settings->inputs});
    whole.has_work = whole.is_unattended || whole.waiting > 0 || !has_begun;
    if (!row->paused) {
        flow_track_lane(&all->tracker, flow, &whole);
    }
}

/* ---- SQL ---- */

/* Adds what has arrived after `time_ms`. Returns whether anything has, or may have. */
static bool add_inputs(struct flows *all, struct flow *flow, const char *inputs, uint64_t time_ms)
{
    const struct db_position position = {.type = DB_AT_TIMESTAMP, .timestamp_ms = time_ms + 1};
    bool has_input = inputs[0] == '\0' || time_ms == 0;
    for (size_t size = 0; time_ms > 0 && inputs[0] != '\0';
         inputs += size + (inputs[size] == ',')) {
        char name[STREAM_NAME_MAX + 1];
        struct db_stream stream;
        size = strcspn(inputs, ",");
        (void)snprintf(name, sizeof(name), "%.*s", (int)size, inputs);
        if (stream_is_internal(name) || !db_stream_find(all->c->db, name, &stream)) {
            continue;
        }
        for (uint32_t i = 0; i < stream.shard_count; i++) {
            struct flow_lane lane = flows_shard_lane(all, db_shard_id(stream.id, i), &position);
            has_input |= lane.has_work;
            lane.is_estimate = lane.has_work;
            lane.has_work = false; /* the tasks have it */
            lane.first = 0;        /* and report their gaps */
            flow_track_lane(&all->tracker, flow, &lane);
        }
    }
    return has_input;
}

/* The application's time is that of its slowest task with outputs. */
static void add_tasks(struct flows *all, struct flow *flow, const struct node *report,
                      bool has_input, struct arena *arena)
{
    uint64_t id = LANE_FIRST_TASK, app_ms = number_of(report, "time_ms", arena);
    const struct node *tasks = node_get(report, "tasks");
    NODE_FOR_EACH(task, tasks)
    {
        uint64_t time_ms = number_of(task, "time_ms", arena);
        struct flow_lane lane = {.id = id,
                                 .position = idmap_mix(time_ms) + number_of(task, "records", arena),
                                 .runner = text_of(task, "worker", arena)};
        lane.is_unattended = lane.runner[0] == '\0';
        lane.has_work = lane.is_unattended || (has_input && time_ms <= app_ms &&
                                               number_of(task, "stage", arena) != SQL_STAGE_READ);
        flow_track_lane(&all->tracker, flow, &lane);
        id++;
    }
}

static void add_stopped_sql(struct flows *all, const char *name, const char *trouble)
{
    const struct flow_lane whole = {.id = LANE_WHOLE, .error = trouble, .is_failing = true};
    if (strncmp(trouble, FLOW_SQL_UNSAVED, strlen(FLOW_SQL_UNSAVED)) == 0) {
        flow_track_lane(&all->tracker, flow_track(&all->tracker, FLOW_KIND(SQL), name, ""), &whole);
    }
}

/* The coordinator reports on the whole application, and every worker its own gaps. */
static void add_sql(struct flows *all, const Weir__Definition *row, const struct settings *settings)
{
    AUTO(arena_release) struct arena arena = {0};
    struct flow_lane whole = {.id = LANE_WHOLE};
    const struct node *newest = NULL;
    uint64_t newest_ms = UINT64_MAX;
    struct worker_report from;
    for (size_t at = 0; definitions_next_report(all->c, row->id, &at, &from);) {
        const struct node *report = parse(from.body, &arena);
        add_gaps(&whole, &from, number_of(report, "gaps", &arena),
                 number_of(report, "gap_ms", &arena));
        if (from.age_ms < newest_ms && number_of(report, "is_for_gaps", &arena) == 0) {
            newest = report;
            newest_ms = from.age_ms;
        }
    }
    whole.error = text_of(newest, "trouble", &arena);
    if (row->paused) {
        add_stopped_sql(all, row->name, whole.error);
        return;
    }
    struct flow *flow = flow_track(&all->tracker, FLOW_KIND(SQL), row->name, "");
    uint64_t time_ms = number_of(newest, "time_ms", &arena);
    whole.position = idmap_mix(time_ms) + number_of(newest, "records", &arena);
    whole.has_work = add_inputs(all, flow, settings->inputs, time_ms);
    whole.is_failing = whole.error[0] != '\0' && number_of(newest, "is_notice", &arena) == 0;
    whole.is_unattended = newest == NULL;
    if (flow != NULL) {
        flow->facts.has_old_rules =
            command_version_is_known(all->c, COMMAND_VERSION_9) &&
            sql_rules_verdict(all->c, row, &arena, &(struct bytes){0}) == VERDICT_HELD;
    }
    add_tasks(all, flow, newest, whole.has_work, &arena);
    flow_track_lane(&all->tracker, flow, &whole);
}

/* ---- all ---- */

static void add_workers(struct flows *all)
{
    struct worker_report from;
    for (size_t at = 0; definitions_next_report(all->c, HEARTBEAT_DEFINITION, &at, &from);) {
        AUTO(arena_release) struct arena arena = {0};
        if (from.body.size <= HEARTBEAT_ID_BYTES) {
            continue;
        }
        const struct node *beat = parse(
            bytes_of(from.body.data + HEARTBEAT_ID_BYTES, from.body.size - HEARTBEAT_ID_BYTES),
            &arena);
        const char *name = text_of(beat, "name", &arena);
        name = name[0] != '\0' ? name : from.worker;
        struct flow_lane lane = {.id = get_u64(from.body.data),
                                 .error = text_of(beat, "yielded", &arena),
                                 .is_failing = true};
        if (lane.error[0] != '\0') {
            flow_track_lane(&all->tracker,
                            flow_track(&all->tracker, FLOW_KIND(WORKER), name,
                                       text_of(beat, "program", &arena)),
                            &lane);
        }
        lane.error = text_of(beat, "cannot_start", &arena);
        lane.is_lasting = true;
        if (lane.error[0] != '\0') {
            flow_track_lane(&all->tracker,
                            flow_track(&all->tracker, FLOW_KIND(WORKER), name, FLOW_ROLE_RESTART),
                            &lane);
        }
    }
}

static void add_kind(struct flows *all, const char *kind, Weir__Flow__Kind flow_kind,
                     void (*add)(struct flows *all, const Weir__Definition *row,
                                 const struct settings *settings))
{
    Weir__Definition *row = db_definition_next(all->c->db, kind, "");
    while (row != NULL && strcmp(row->kind, kind) == 0) {
        const struct settings *settings = settings_of(all, row);
        if (settings != NULL) {
            add(all, row, settings);
            struct flow *flow = flow_track(&all->tracker, flow_kind, row->name, "");
            rejected_add_to_flow(all, flow, row->id);
            flows_add_counts(
                all, flow,
                db_flow_counts(all->c->db, row->id, (ProtobufCBinaryData){0}, &all->arena));
        }
        all->tracker.is_incomplete |= settings == NULL;
        Weir__Definition *next = db_definition_next(all->c->db, kind, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
}

void flows_sample_definitions(struct flows *all)
{
    add_kind(all, SPEC_KIND, FLOW_KIND(DELIVERY), add_delivery);
    add_kind(all, "sql", FLOW_KIND(SQL), add_sql);
    rejected_add_deleted_flows(all);
    add_workers(all);
}

/* ---- who reads which streams ---- */

/* Only the coordinator's report has it. While that role moves there are two. */
static uint64_t sql_needs_ms(const struct controller *c, const Weir__Definition *row)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t needs_ms = UINT64_MAX;
    struct worker_report from;
    for (size_t at = 0; definitions_next_report(c, row->id, &at, &from);) {
        const struct node *report = parse(from.body, &arena);
        if (number_of(report, "is_for_gaps", &arena) == 0) {
            needs_ms = min_u64(needs_ms, number_of(report, "needs_ms", &arena));
        }
    }
    return needs_ms == UINT64_MAX ? 0 : needs_ms;
}

bool flows_each_reader(struct flows *all,
                       void (*visit)(const struct stream_reader *reader, void *context),
                       void *context)
{
    bool has_all = true;
    for (int is_sql = 0; is_sql < 2; is_sql++) {
        const char *kind = is_sql ? SQL_KIND : SPEC_KIND;
        Weir__Definition *row = db_definition_next(all->c->db, kind, "");
        while (row != NULL && strcmp(row->kind, kind) == 0) {
            const struct settings *settings = settings_of(all, row);
            has_all &= settings != NULL;
            if (settings != NULL && !settings->from_queue) {
                visit(&(struct stream_reader){row->name, settings->inputs, is_sql,
                                              is_sql ? sql_needs_ms(all->c, row) : 0},
                      context);
            }
            Weir__Definition *next = db_definition_next(all->c->db, kind, row->name);
            weir__definition__free_unpacked(row, NULL);
            row = next;
        }
        weir__definition__free_unpacked(row, NULL);
    }
    return has_all;
}
