#include "apps/cli/cluster/top.h"

static void put_rates(struct json *json, double in_bytes, double in_records, double out_bytes,
                      double out_records)
{
    json_number(json, "in_bytes_per_s", (uint64_t)in_bytes);
    json_number(json, "in_records_per_s", (uint64_t)in_records);
    json_number(json, "out_bytes_per_s", (uint64_t)out_bytes);
    json_number(json, "out_records_per_s", (uint64_t)out_records);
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
    json_number(&json, "under_replicated_shards", view->lacking);
    json_array_begin(&json, "controllers");
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_process_answer *answer =
            processes_answer(&view->processes, cluster->controllers[i].name);
        json_object_begin(&json, NULL);
        json_string(&json, "name", cluster->controllers[i].name);
        json_string(&json, "state", cluster->controllers[i].state);
        json_bool(&json, "ready", answer != NULL && answer->ready);
        json_string(&json, "why", answer == NULL ? "it does not answer" : answer->why);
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
        json_number(&json, "leaders", b->leaders);
        json_number(&json, "replicas", b->replicas);
        put_rates(&json, b->in_bytes, b->in_records, b->out_bytes, b->out_records);
        json_number(&json, "commit_us", (uint64_t)(b->commit_s * 1e6));
        json_number(&json, "third_copy_lag_records", (uint64_t)b->lag);
        json_number(&json, "under_replicated_shards", b->lacking);
        json_number(&json, "disk_free_bytes", b->free_bytes);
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
