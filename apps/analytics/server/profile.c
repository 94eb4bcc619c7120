#include "apps/analytics/live/owners.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/run.h"
#include "base/minmax.h"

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
