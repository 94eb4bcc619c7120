#include "apps/cli/cluster/top.h"

static void put_rates(struct json *json, double in_bytes, double in_records, double out_bytes,
                      double out_records)
{
    json_number(json, "in_bytes_per_s", (uint64_t)in_bytes);
    json_number(json, "in_records_per_s", (uint64_t)in_records);
    json_number(json, "out_bytes_per_s", (uint64_t)out_bytes);
    json_number(json, "out_records_per_s", (uint64_t)out_records);
}

static void put_figures(struct json *json, const struct broker_view *b)
{
    static const char *const names[] = {"leaders",
                                        "replicas",
                                        "in_bytes_per_s",
                                        "in_records_per_s",
                                        "out_bytes_per_s",
                                        "out_records_per_s",
                                        "commit_us",
                                        "third_copy_lag_records",
                                        "under_replicated_shards",
                                        "disk_free_bytes"};
    const double values[] = {b->leaders,   b->replicas,          b->in_bytes,       b->in_records,
                             b->out_bytes, b->out_records,       b->commit_s * 1e6, b->lag,
                             b->lacking,   (double)b->free_bytes};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (b->known) {
            json_number(json, names[i], (uint64_t)values[i]);
        } else {
            json_null(json, names[i]);
        }
    }
}

int top_print_json(const struct program *program, const struct view *view)
{
    const struct weir_cluster *cluster = view->processes.cluster;
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "cluster", cluster->id);
    json_number(&json, "version", cluster->version);
    json_number(&json, "metadata_version", cluster->version);
    json_number(&json, "active_controller", cluster->active_controller);
    json_number(&json, "active_controller_id", cluster->active_controller);
    json_number(&json, "shards", cluster->shards);
    json_number(&json, "shards_without_leader", cluster->shards_without_leader);
    json_number(&json, "shards_without_majority", cluster->shards_without_majority);
    if (view->lacking_known) {
        json_number(&json, "under_replicated_shards", view->lacking);
    } else {
        json_null(&json, "under_replicated_shards");
    }
    json_array_begin(&json, "controllers");
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_process_answer *answer =
            processes_answer(&view->processes, cluster->controllers[i].name);
        json_object_begin(&json, NULL);
        json_string(&json, "name", cluster->controllers[i].name);
        json_string(&json, "state", cluster->controllers[i].state);
        json_bool(&json, "ready", answer != NULL && answer->ready);
        json_string(&json, "why", answer == NULL ? "no response" : answer->why);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_array_begin(&json, "brokers");
    for (size_t i = 0; i < view->broker_count; i++) {
        const struct broker_view *b = &view->brokers[i];
        json_object_begin(&json, NULL);
        json_string(&json, "name", b->name);
        json_string(&json, "zone", b->zone);
        json_bool(&json, "up", b->up);
        json_bool(&json, "ready", b->ready);
        json_string(&json, "why", b->why);
        put_figures(&json, b);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_array_begin(&json, "streams");
    for (size_t i = 0; i < view->stream_count; i++) {
        const struct stream_view *s = &view->streams[i];
        json_object_begin(&json, NULL);
        json_string(&json, "name", s->name);
        put_rates(&json, s->in_bytes, s->in_records, s->out_bytes, s->out_records);
        json_object_end(&json);
    }
    json_array_end(&json);
    applications_write(&view->applications, &json);
    json_object_end(&json);
    return program_print_json(program, &json);
}
