/* Whether it is safe to go on with the next process of a rolling restart or upgrade. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/cluster/processes.h"
#include "apps/cli/cluster/upgrade.h"
#include "apps/cli/cluster/way_back.h"
#include "apps/status/risks.h"
#include "apps/status/upgrade.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"
#include "lib/flow/flow.h"

enum { STREAM_REPLICAS = 3, ANSWER_MS = 5000, CATCH_UP_MS = 500, WARNINGS_MAX = 64 };

/* What speaks against stopping one more process now. */
struct verdict {
    struct json json;
    bool as_json;
    unsigned reasons, warnings;
    char *warning[WARNINGS_MAX];
    char next[WEIR_NODE_NAME_BYTES]; /* "": all run the same */
    struct arena arena;
    Weir__UpgradeStatus *status; /* in the arena */
};

static void against(struct verdict *v, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void against(struct verdict *v, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    v->reasons++;
    if (v->as_json) {
        json_string(&v->json, NULL, text);
    } else {
        (void)printf("not now: %s\n", text);
    }
}

static void judge_controllers(struct verdict *v, const struct weir_cluster *cluster)
{
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *c = &cluster->controllers[i];
        if (!c->voter) {
            against(v, "%s is a learner and does not vote yet", c->name);
            continue;
        }
        if (strcmp(c->state, "unreachable") == 0) {
            against(v, "%s is unreachable from the active controller", c->name);
        }
        if (c->differs) {
            against(v, "the state of %s differs from the others': replace it", c->name);
        }
    }
    const struct risk risk = risks_of_controllers(cluster);
    uint32_t up = risk.in_state[COPY_CURRENT];
    if (risk.level >= RISK_DEGRADED) {
        against(v, "stopping a controller could leave no majority: %u of %u are up", up,
                up + risk.in_state[COPY_OFFLINE]);
    }
}

/* A broker's state is that of its best disk. */
static void judge_full_disks(struct verdict *v, const struct weir_cluster *cluster,
                             const struct weir_broker_status *broker)
{
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        if (disk->broker == broker->id && disk->assigned_replicas > 0 &&
            strcmp(disk->state, "full") == 0) {
            against(v, "the disk %s of %s is full", disk->path, broker->name);
        }
    }
}

static void judge_brokers(struct verdict *v, const struct weir_cluster *cluster)
{
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *b = &cluster->brokers[i];
        if (b->replicas > 0 || b->alive) {
            bool is_full_and_unused = b->replicas == 0 && strcmp(b->disk_state, "full") == 0;
            if (!b->alive || !b->session) {
                against(v, "%s is not there", b->name);
            } else if (strcmp(b->disk_state, "ok") != 0 && !is_full_and_unused) {
                against(v, "the disk of %s is %s", b->name, b->disk_state);
            } else {
                judge_full_disks(v, cluster, b);
            }
        }
    }
    if (cluster->shards_without_leader > 0) {
        against(v, "%" PRIu64 " shards have no leader", (uint64_t)cluster->shards_without_leader);
    }
}

/* Describes the streams again after a pause. One that was deleted meanwhile does not count. */
static enum weir_status count_still_lagging(struct program *program,
                                            struct weir_stream *const *streams, size_t count,
                                            uint64_t *lag, struct weir_error *error)
{
    clock_sleep_ms(count > 0 ? CATCH_UP_MS : 0);
    for (size_t i = 0; i < count; i++) {
        struct weir_stream *later = NULL;
        enum weir_status status = weir_stream_describe(program->client, streams[i]->name, true,
                                                       program->timeout_ms, &later, error);
        if (status == WEIR_OK) {
            *lag += upgrade_count_lagging(streams[i], later);
            weir_stream_free(later);
        } else if (status != WEIR_NOT_FOUND) {
            return status;
        }
    }
    return WEIR_OK;
}

/* Every open shard with all its replicas, and all of them up to date. */
static enum weir_status judge_shards(struct program *program, struct verdict *v,
                                     struct weir_error *error)
{
    struct weir_stream_list *list;
    enum weir_status status =
        weir_stream_list_all(program->client, program->timeout_ms, &list, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct weir_stream **behind = calloc(list->count + 1, sizeof(struct weir_stream *));
    if (behind == NULL) {
        weir_stream_list_free(list);
        *error = (struct weir_error){.status = WEIR_NO_MEMORY, .text = "out of memory"};
        return error->status;
    }
    size_t behind_count = 0;
    uint64_t lag = 0, few = 0, unknown = 0;
    for (size_t i = 0; i < list->count && status == WEIR_OK; i++) {
        struct weir_stream *stream;
        status = weir_stream_describe(program->client, list->streams[i].name, true,
                                      program->timeout_ms, &stream, error);
        if (status == WEIR_NOT_FOUND) {
            status = WEIR_OK; /* deleted meanwhile */
            continue;
        }
        for (uint32_t s = 0; status == WEIR_OK && s < stream->shard_count; s++) {
            const struct weir_shard *shard = &stream->shards[s];
            bool all = shard->replica_count >= STREAM_REPLICAS;
            unknown += shard->leader[0] != '\0' && !shard->status_known ? 1 : 0;
            few += !all && strcmp(shard->state, "DELETED") != 0 ? 1 : 0;
        }
        if (status == WEIR_OK && upgrade_count_lagging(stream, NULL) > 0) {
            behind[behind_count++] = stream;
        } else if (status == WEIR_OK) {
            weir_stream_free(stream);
        }
    }
    weir_stream_list_free(list);
    if (status == WEIR_OK) {
        status = count_still_lagging(program, behind, behind_count, &lag, error);
    }
    for (size_t i = 0; i < behind_count; i++) {
        weir_stream_free(behind[i]);
    }
    free(behind);
    if (lag > 0) {
        against(v, "%" PRIu64 " replicas are not in sync", lag);
    }
    if (few > 0) {
        against(v, "%" PRIu64 " shards have fewer than %d replicas", few, STREAM_REPLICAS);
    }
    if (unknown > 0) {
        against(v, "the leaders of %" PRIu64 " shards do not respond", unknown);
    }
    return status;
}

static enum weir_status judge_copies(struct program *program, struct verdict *v,
                                     struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Risks *risks = NULL;
    enum weir_status status =
        risks_get(program->client, program->timeout_ms, &arena, &risks, error);
    if (status != WEIR_OK) {
        return status;
    }
    if (risks->degraded > 0) {
        against(v, "%u shards are under-replicated", risks->degraded);
    }
    for (size_t i = 0; i < risks->n_streams; i++) {
        const Weir__Risks__Stream *stream = risks->streams[i];
        against(v, "shard %u of stream %s %s: see weirctl health", stream->first, stream->name,
                risk_text((enum risk_level)stream->level));
    }
    return WEIR_OK;
}

/* Processes that answer as the ones that the cluster's status has; each also says itself whether
 * one may go on. */
static void judge_processes(struct verdict *v, const struct processes *p)
{
    for (size_t i = 0; i < p->count; i++) {
        const struct weir_process_answer *answer = &p->answers[i];
        if (answer->error.status != WEIR_OK) {
            against(v, "%s does not respond: %s", p->asks[i].name, answer->error.text);
        } else if (!answer->ready) {
            against(v, "%s is not ready: %s", p->asks[i].name, answer->why);
        }
    }
    static struct judge trust; /* too large for the stack */
    trust.count = 0;
    judge_trust(&trust, p->asks, p->answers, p->count);
    for (size_t i = 0; i < trust.count; i++) {
        against(v, "%s", trust.finding[i].what);
    }
}

static void said(void *to, enum upgrade_word word, const char *text)
{
    struct verdict *v = to;
    switch (word) {
    case UPGRADE_AGAINST:
        against(v, "%s", text);
        break;
    case UPGRADE_NEXT:
        (void)snprintf(v->next, sizeof(v->next), "%s", text);
        break;
    case UPGRADE_CAREFUL:
        if (v->warnings < WARNINGS_MAX && (v->warning[v->warnings] = strdup(text)) != NULL) {
            v->warnings++;
        }
        break;
    }
}

/* Only a warning: moving those directories takes a rolling restart too. */
static void warn_of_filesystems(struct verdict *v, const struct processes *p)
{
    static struct judge found; /* too large for the stack */
    found.count = 0;
    judge_filesystems(&found, p->asks, p->answers, p->count);
    for (size_t i = 0; i < found.count; i++) {
        said(v, UPGRADE_CAREFUL, found.finding[i].what);
    }
}

static enum weir_status judge_workers(struct program *program, struct verdict *v,
                                      struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__GetFlows request = WEIR__GET_FLOWS__INIT;
    struct admin_read call = {RPC_FLOWS, &request.base, &weir__flows__descriptor, &arena, NULL};
    enum weir_status status = admin_read(program->client, &call, program->timeout_ms, error);
    if (status != WEIR_OK && status != WEIR_DENIED) {
        return status;
    }
    const Weir__Flows *flows = status == WEIR_OK ? (const Weir__Flows *)call.reply : NULL;
    if (flows == NULL || flows->left_out > 0 || flows->is_incomplete ||
        (flows->hidden_kinds & (1U << FLOW_KIND(WORKER))) != 0) {
        said(v, UPGRADE_CAREFUL, "not all workers were checked: see weirctl health");
    }
    for (size_t i = 0; flows != NULL && i < flows->n_flows; i++) {
        const Weir__Flow *flow = flows->flows[i];
        if (flow->kind == FLOW_KIND(WORKER) && strcmp(flow->detail, FLOW_ROLE_RESTART) == 0) {
            against(v, "worker %s could not start again: %s", flow->name, flow->error);
        }
    }
    return WEIR_OK;
}

static enum weir_status judge_releases(struct verdict *v, const struct processes *p,
                                       struct weir_error *error)
{
    const struct weir_cluster *cluster = p->cluster;
    struct upgrade_process *all = calloc(p->count + 1, sizeof(*all));
    if (all == NULL) {
        *error = (struct weir_error){.status = WEIR_NO_MEMORY};
        return WEIR_NO_MEMORY;
    }
    for (size_t i = 0; i < p->count; i++) {
        const struct weir_process_answer *answer = &p->answers[i];
        bool controls = i < cluster->controller_count;
        const char *told = controls ? cluster->controllers[i].software
                                    : cluster->brokers[i - cluster->controller_count].software;
        all[i] = (struct upgrade_process){
            .name = p->asks[i].name,
            .software = answer->error.status == WEIR_OK ? answer->software : told,
            .is_controller = controls,
            .is_active = controls && strcmp(cluster->controllers[i].state, "active") == 0,
            .formats = answer->formats,
            .format_count = answer->format_count,
        };
    }
    upgrade_judge(all, p->count, said, v);
    free(all);
    return WEIR_OK;
}

/* ---- what runs where ---- */

static void process_row(struct table *table, const char *name, const char *software,
                        uint32_t protocol)
{
    table_add(table, TABLE_PLAIN, "%s", name);
    table_add(table, software[0] == '\0' ? TABLE_FAINT : TABLE_PLAIN, "%s",
              software[0] == '\0' ? "?" : software);
    if (protocol == 0) {
        table_add(table, TABLE_FAINT, "-");
    } else {
        table_add(table, TABLE_PLAIN, "%u", protocol);
    }
}

static int print_processes(const struct program *program, const struct weir_cluster *cluster)
{
    static const char *const headings[] = {"PROCESS", "SOFTWARE", ">PROTOCOL"};
    struct table table;
    table_init(&table, headings, 3);
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *c = &cluster->controllers[i];
        process_row(&table, c->name, c->software, c->protocol);
    }
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *b = &cluster->brokers[i];
        process_row(&table, b->name, b->software, b->protocol);
    }
    return program_print_table(program, &table);
}

static const struct weir_format *same_format(const struct weir_process_answer *answer,
                                             const struct weir_format *as)
{
    for (size_t i = 0; i < answer->format_count; i++) {
        const struct weir_format *f = &answer->formats[i];
        if (strcmp(f->name, as->name) == 0 && f->version == as->version &&
            f->oldest == as->oldest) {
            return f;
        }
    }
    return NULL;
}

/* One row for all processes that agree. */
static void format_row(struct table *table, const struct processes *p, size_t first,
                       const struct weir_format *format)
{
    char who[TABLE_CELL_BYTES] = "";
    size_t used = 0;
    for (size_t i = 0; i < p->count; i++) {
        if (same_format(&p->answers[i], format) == NULL) {
            continue;
        }
        if (i < first) {
            return; /* it has its row */
        }
        int size =
            snprintf(who + used, sizeof(who) - used, "%s%s", used == 0 ? "" : " ", p->asks[i].name);
        if (size < 0 || (size_t)size >= sizeof(who) - used) {
            break; /* the row tells that there are many */
        }
        used += (size_t)size;
    }
    table_add(table, TABLE_PLAIN, "%s", format->name);
    table_add(table, TABLE_PLAIN, "%u", format->version);
    if (format->oldest == format->version) {
        table_add(table, TABLE_PLAIN, "%u", format->version);
    } else {
        table_add(table, TABLE_PLAIN, "%u-%u", format->oldest, format->version);
    }
    table_add(table, TABLE_PLAIN, "%s", who);
}

static int print_formats(const struct program *program, const struct processes *p)
{
    static const char *const headings[] = {"FORMAT", ">WRITES", ">READS", "PROCESSES"};
    struct table table;
    table_init(&table, headings, 4);
    for (size_t i = 0; i < p->count; i++) {
        for (size_t k = 0; k < p->answers[i].format_count; k++) {
            format_row(&table, p, i, &p->answers[i].formats[k]);
        }
    }
    return program_print_table(program, &table);
}

static void json_process(struct json *json, const char *name, const char *software,
                         uint32_t protocol, const struct weir_process_answer *answer)
{
    json_object_begin(json, NULL);
    json_string(json, "name", name);
    json_string(json, "software", software);
    json_number(json, "protocol", protocol);
    json_array_begin(json, "formats");
    for (size_t i = 0; answer != NULL && i < answer->format_count; i++) {
        json_object_begin(json, NULL);
        json_string(json, "name", answer->formats[i].name);
        json_number(json, "writes", answer->formats[i].version);
        json_number(json, "oldest", answer->formats[i].oldest);
        json_object_end(json);
    }
    json_array_end(json);
    json_object_end(json);
}

static void json_processes(struct json *json, const struct processes *p)
{
    const struct weir_cluster *cluster = p->cluster;
    json_array_begin(json, "processes");
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *c = &cluster->controllers[i];
        json_process(json, c->name, c->software, c->protocol, processes_answer(p, c->name));
    }
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *b = &cluster->brokers[i];
        json_process(json, b->name, b->software, b->protocol, processes_answer(p, b->name));
    }
    json_array_end(json);
}

/* ---- the verdict ---- */

static enum weir_status judge_all(struct program *program, struct verdict *v,
                                  const struct processes *p, struct weir_error *error)
{
    judge_controllers(v, p->cluster);
    judge_brokers(v, p->cluster);
    judge_processes(v, p);
    warn_of_filesystems(v, p);
    enum weir_status status = judge_releases(v, p, error);
    status = status == WEIR_OK ? upgrade_status_get(program->client, program->timeout_ms, &v->arena,
                                                    &v->status, error)
                               : status;
    status = status == WEIR_OK ? judge_copies(program, v, error) : status;
    status = status == WEIR_OK ? judge_workers(program, v, error) : status;
    return status == WEIR_OK ? judge_shards(program, v, error) : status;
}

static int print_json(struct program *program, struct verdict *v)
{
    json_array_end(&v->json);
    json_array_begin(&v->json, "warnings");
    for (unsigned i = 0; i < v->warnings; i++) {
        json_string(&v->json, NULL, v->warning[i]);
    }
    json_array_end(&v->json);
    if (v->next[0] != '\0') {
        json_string(&v->json, "next", v->next);
    }
    way_back_write(v->status, &v->json);
    json_bool(&v->json, "safe", v->reasons == 0);
    json_object_end(&v->json);
    return program_print_json(program, &v->json);
}

static void print_verdict(const struct verdict *v)
{
    way_back_print(v->status);
    for (unsigned i = 0; i < v->warnings; i++) {
        (void)printf("careful: %s\n", v->warning[i]);
    }
    if (v->reasons == 0 && v->next[0] != '\0') {
        (void)printf("safe: one process may be stopped now; the next to upgrade is %s\n", v->next);
    } else if (v->reasons == 0) {
        (void)printf("safe: one process may be stopped now\n");
    }
}

static int check_all(struct program *program, struct verdict *v, const struct processes *p)
{
    struct weir_error error;
    if (v->as_json) {
        json_object_begin(&v->json, NULL);
        json_processes(&v->json, p);
        json_array_begin(&v->json, "reasons");
    } else if (print_processes(program, p->cluster) != EXIT_CODE_OK ||
               print_formats(program, p) != EXIT_CODE_OK) {
        return EXIT_CODE_FAILED;
    }
    if (judge_all(program, v, p, &error) != WEIR_OK) {
        json_release(&v->json);
        return program_error(program, &error);
    }
    int code = v->reasons == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
    if (v->as_json) {
        int printed = print_json(program, v);
        return printed == EXIT_CODE_OK ? code : printed;
    }
    print_verdict(v);
    return code;
}

int run_upgrade_check(struct program *program, const char *const *words)
{
    (void)words;
    struct processes processes;
    struct weir_error error;
    uint32_t each_ms = program->timeout_ms < ANSWER_MS ? program->timeout_ms : ANSWER_MS;
    if (processes_ask(program, WEIR_PROCESS_METRICS, NULL, NULL, each_ms, &processes, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    struct verdict v = {.as_json = program->json};
    int code = check_all(program, &v, &processes);
    for (unsigned i = 0; i < v.warnings; i++) {
        free(v.warning[i]);
    }
    arena_release(&v.arena);
    processes_release(&processes);
    return code;
}
