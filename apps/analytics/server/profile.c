#include "apps/analytics/live/owners.h"
#include "apps/analytics/server/run.h"
#include "base/minmax.h"
#include "client/admin/stream_history.h"
#include "lib/sql/plan/partition.h"

enum { REFRESH_MS = 1000 };
_Static_assert((int)PLAN_INPUTS_MAX == (int)SCHEDULE_STREAMS_MAX, "a profile has all inputs");

/* *out_hours: the shortest retention of the inputs. */
static enum weir_status count_shards(const struct app_text *text, struct weir_client *client,
                                     uint32_t timeout_ms, struct profile *profile,
                                     uint64_t *out_hours, struct weir_error *error)
{
    bool has_grown = false;
    profile->open_shards = 0;
    *out_hours = UINT32_MAX;
    for (size_t i = 0; i < text->plan->input_count; i++) {
        struct weir_stream *stream = NULL;
        if (weir_stream_describe(client, text->inputs[i], false, timeout_ms, &stream, error) !=
            WEIR_OK) {
            return error->status;
        }
        profile->shards[i] = shards_known(stream);
        for (uint32_t k = 0; k < stream->shard_count; k++) {
            profile->open_shards += stream->shards[k].takes_records;
        }
        *out_hours = min_u64(*out_hours, stream->retention_hours);
        weir_stream_free(stream);
        if (text->is_by_shard && !has_grown &&
            admin_has_grown_cached(client, text->inputs[i], timeout_ms, &has_grown, error) !=
                WEIR_OK) {
            return error->status;
        }
    }
    /* A key may be in any shard of a topic that has grown, so one task must read them all. */
    profile->open_shards = has_grown ? 1 : profile->open_shards;
    return WEIR_OK;
}

enum weir_status profile_find(const struct app_text *text, struct weir_client *client,
                              struct profile *out, struct weir_error *error)
{
    struct plan *plan = text->plan;
    uint64_t hours = 0;
    *out = (struct profile){.division = DIVISION_READING,
                            .begin = text->body.begin,
                            .text_sum = text->sum,
                            .parallelism = text->body.parallelism};
    enum weir_status status = count_shards(text, client, RUN_CALL_MS, out, &hours, error);
    if (text->is_by_shard) {
        out->division = plan->has_state ? DIVISION_NONE : DIVISION_BY_SHARD;
    } else if (definition_find_keys(&text->body, plan, hours, out->keys, &out->reach_ms) &&
               (!plan_joins_table(plan) || out->parallelism.compute > 1)) {
        out->division = DIVISION_BY_KEY;
    }
    return status;
}

void profile_refresh(const struct app_text *text, struct weir_client *client,
                     struct profile *profile)
{
    struct profile fresh = *profile;
    struct weir_error error;
    uint64_t hours;
    if (count_shards(text, client, REFRESH_MS, &fresh, &hours, &error) == WEIR_OK) {
        *profile = fresh;
    }
}

struct preparation run_preparation(const struct run *run)
{
    const struct runner *runner = run->runner;
    return (struct preparation){
        .client = runner->client,
        .timeout_ms = RUN_CALL_MS,
        .plan = run->text.plan,
        .old = &run->text.body,
        .now_ms = (int64_t)max_u64((uint64_t)runner->view.now_ms,
                                   (uint64_t)worker_time_ms(runner->task->server->process))};
}

bool run_find_input_times(struct run *run, struct input_times *out)
{
    const struct preparation p = run_preparation(run);
    return forecast_input_times(&p, out, &run->doubt) == WEIR_OK || run_fail_in_doubt(run);
}

struct profile profile_pin(const struct run *run, bool may_scale)
{
    const struct scheduled_app *app = &run->runner->view.app;
    const struct layout *layout = &app->layout;
    struct profile profile = run->profile;
    if (layout_is_by_key(layout)) {
        memcpy(profile.keys, layout->keys, sizeof(profile.keys));
    } else if (profile.division != DIVISION_BY_KEY) {
        return profile;
    }
    if (plan_joins_table(run->text.plan) || may_scale ||
        (app->profile.reach_ms == TIME_NEVER && app->profile.text_sum == profile.text_sum)) {
        profile.reach_ms = TIME_NEVER;
    }
    return profile;
}
