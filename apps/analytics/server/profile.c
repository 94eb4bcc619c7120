#include <stdio.h>

#include "apps/analytics/live/owners.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/run.h"
#include "base/minmax.h"
#include "lib/sql/plan/partition.h"

enum { REFRESH_MS = 1000 };
_Static_assert((int)PLAN_INPUTS_MAX == (int)SCHEDULE_STREAMS_MAX, "a profile has all inputs");

/* *out_hours: the shortest retention of the inputs. */
static enum weir_status count_shards(const struct app_text *text, struct weir_client *client,
                                     uint32_t timeout_ms, struct profile *profile,
                                     uint64_t *out_hours, struct weir_error *error)
{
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
    }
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
    } else if (definition_find_keys(&text->body, plan, hours, out->keys, &out->reach_ms)) {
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

static void set_writers(struct profile *profile, uint32_t writers)
{
    struct parallelism *p = &profile->parallelism;
    profile->division = writers > 1 ? DIVISION_BY_KEY : DIVISION_READING;
    if (writers > 1) {
        uint32_t readers = p->tasks > p->compute ? p->tasks - p->compute : 1;
        *p = (struct parallelism){readers + writers, writers};
    }
}

static struct preparation preparation_now(const struct run *run)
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

enum weir_status run_check_retained(const struct run *run, struct weir_error *error)
{
    const struct preparation p = preparation_now(run);
    return definition_check_retained(&p, error);
}

bool run_find_input_times(struct run *run, struct input_times *out)
{
    const struct preparation p = preparation_now(run);
    return forecast_input_times(&p, out, &run->doubt) == WEIR_OK || run_fail_in_doubt(run);
}

enum weir_status profile_pin(struct run *run, struct profile *profile, struct weir_error *error)
{
    const struct task_view *view = &run->runner->view;
    const struct layout *layout =
        app_has_fallback(&view->app) ? &view->app.fallback.layout : &view->app.layout;
    if (run->text.is_by_shard || !plan_joins_table(run->text.plan)) {
        return WEIR_OK;
    }
    bool is_divisible = profile->division == DIVISION_BY_KEY || layout_is_by_key(layout);
    bool has_read = profile->begin == view->app.profile.begin && view->app.limit_ms != 0;
    uint32_t wanted = is_divisible ? (uint32_t)max_u64(profile->parallelism.compute, 1) : 1;
    struct weir_error why = {0};
    enum weir_status status =
        has_read && wanted != layout->writers ? run_check_retained(run, &why) : WEIR_OK;
    if (status == WEIR_INVALID) {
        (void)snprintf(run->refusal, sizeof(run->refusal),
                       TROUBLE_NOT_SCALED
                       "%.150s; it runs on with its tasks, so scale it back to READ+%u",
                       why.text, layout->writers);
        wanted = layout->writers;
    } else if (status != WEIR_OK) {
        *error = why;
        return error->status = status;
    }
    if (layout_is_by_key(layout)) {
        memcpy(profile->keys, layout->keys, sizeof(profile->keys));
    }
    /* A change that is prepared happens even after a refusal, and only this reach gets it a fallback. */
    bool may_move = wanted > 1 || run->refusal[0] != '\0' || layout_is_by_key(layout) ||
                    layout_is_by_key(&view->app.layout) || layout_is_by_key(&view->app.next);
    profile->reach_ms = may_move ? TIME_NEVER : 0;
    set_writers(profile, wanted);
    return WEIR_OK;
}
