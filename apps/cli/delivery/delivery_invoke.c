/* The options of deliveries that invoke a function. */
#include <string.h>

#include "apps/cli/common/values.h"
#include "apps/cli/delivery/delivery.h"
#include "apps/cli/queue/queue.h"
#include "base/minmax.h"
#include "lib/delivery/filter/filter.h"
#include "lib/topics/filter.h"

static bool is_among(const char *option, const char *const *list)
{
    while (*list != NULL && strcmp(*list, option) != 0) {
        list++;
    }
    return *list != NULL;
}

static void reject_others(struct values *values, const struct spec *spec)
{
    static const char *const of_both[] = {"--invoke", "--batch", NULL};
    static const char *const of_queue[] = {"--queue", "--concurrency", "--retry-delay", NULL};
    static const char *const of_stream[] = {"--stream",
                                            "--from",
                                            "--interval",
                                            "--retry",
                                            "--backup",
                                            "--backup-bucket",
                                            "--backup-prefix",
                                            "--backup-all",
                                            "--error-prefix",
                                            "--time-zone",
                                            "--details",
                                            "--no-details",
                                            NULL};
    const struct args *args = &values->program->args;
    for (size_t i = 0; i < args->given_count; i++) {
        const char *option = args->given[i];
        if (!spec->invokes) {
            values_require(values, !is_among(option, of_both) && !is_among(option, of_queue),
                           "%s applies only to a delivery that is created with --invoke", option);
        } else if (strcmp(option, "--json") != 0 && strcmp(option, "--filter") != 0 &&
                   command_option(NULL, option) == NULL) {
            values_require(values,
                           is_among(option, of_both) ||
                               is_among(option, spec->from_queue ? of_queue : of_stream),
                           "%s does not apply to a delivery from a %s to a function", option,
                           spec->from_queue ? "queue" : "stream");
        }
    }
}

void delivery_read_text(struct values *values, const char *option, char *out, size_t size)
{
    const char *text = values_text(values, option);
    if (text != NULL) {
        values_require(values, strlen(text) < size, "%s is longer than %zu bytes", option,
                       size - 1);
        (void)snprintf(out, size, "%s", text);
    }
}

void delivery_read_filter(struct values *values, struct spec *spec)
{
    struct filter *filter = NULL;
    struct error why = {0};
    delivery_read_text(values, "--filter", spec->filter, sizeof(spec->filter));
    enum status status = spec_compile_filter(spec, &filter, &why);
    values_require(values, status == STATUS_OK, "--filter: %s", why.text);
    if (filter == NULL) { /* as for {} */
        spec->filter[0] = '\0';
    }
    filter_free(filter);
}

static int check_queue(const struct program *program, struct spec *spec, bool takes_delay)
{
    struct weir_queues *found = NULL;
    int code = queue_get(program, spec->source, &found);
    if (found != NULL && takes_delay) {
        spec->retry_delay_ms = (uint64_t)found->queues[0].settings.visibility_s * 1000;
        spec->retry_delay_ms = min_u64(spec->retry_delay_ms, SPEC_RETRY_DELAY_MAX_MS);
    }
    weir_queues_free(found);
    return code;
}

int delivery_take_invoke(const struct program *program, bool is_new, struct spec *spec)
{
    struct values values = {.program = program};
    if (is_new && values_text(&values, "--invoke") != NULL) {
        spec->invokes = true;
        spec->from_queue = values_text(&values, "--queue") != NULL;
        spec->batch = spec->from_queue ? 10 : 100;
        spec->concurrency = spec->from_queue ? 5 : 0;
        spec->interval_ms = 0;
    }
    reject_others(&values, spec);
    delivery_read_text(&values, "--invoke", spec->target, sizeof(spec->target));
    delivery_read_text(&values, "--queue", spec->source, sizeof(spec->source));
    spec->batch =
        values_number(&values, "--batch", 1,
                      spec->from_queue ? SPEC_QUEUE_BATCH_MAX : SPEC_BATCH_MAX, spec->batch);
    spec->concurrency =
        values_number(&values, "--concurrency", 1, SPEC_CONCURRENCY_MAX, spec->concurrency);
    spec->retry_delay_ms =
        values_duration(&values, "--retry-delay", SPEC_RETRY_DELAY_MAX_MS, spec->retry_delay_ms);
    values_require(&values,
                   !spec->from_queue || weir_queue_kind_of(spec->source) != WEIR_QUEUE_OVER_STREAM,
                   "--queue must be a standard or FIFO queue; for a stream, use --stream");
    delivery_read_filter(&values, spec);
    int code = values_finish(&values);
    return code == EXIT_CODE_OK && spec->from_queue
               ? check_queue(program, spec, is_new && values_text(&values, "--retry-delay") == NULL)
               : code;
}
