/* What the other folders tell a running delivery and its lanes. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/context/worker.h"
#include "apps/delivery/record/reason.h"
#include "base/clock.h"
#include "base/trace.h"

void delivery_block(struct delivery *delivery, const char *why)
{
    char trouble[TROUBLE_BYTES];
    (void)snprintf(trouble, sizeof(trouble), "%.*s", (int)reason_public_size(why), why);
    (void)pthread_mutex_lock(&delivery->lock);
    if (trouble[0] == '\0' || delivery->blocked_ms == 0) {
        delivery->blocked_ms = trouble[0] == '\0' ? 0 : clock_steady_ms();
    }
    if (trouble[0] != '\0' && strcmp(delivery->trouble, trouble) != 0) {
        trace(TRACE_WARNING, "delivery", "%s: %s", delivery->name, trouble);
    }
    (void)snprintf(delivery->trouble, sizeof(delivery->trouble), "%s", trouble);
    (void)pthread_mutex_unlock(&delivery->lock);
}

void delivery_warn(struct delivery *delivery, uint32_t ms, const char *why)
{
    char text[TROUBLE_BYTES];
    (void)snprintf(text, sizeof(text), "%.*s", (int)reason_public_size(why), why);
    uint64_t until_ms = clock_steady_ms() + ms;
    trace(TRACE_WARNING, "delivery", "%s: %s", delivery->name, text);
    (void)pthread_mutex_lock(&delivery->lock);
    if (until_ms > delivery->warning_until_ms) {
        (void)snprintf(delivery->warning, sizeof(delivery->warning), "%s", text);
        delivery->warning_until_ms = until_ms;
    }
    (void)pthread_mutex_unlock(&delivery->lock);
}

void delivery_count_gap(struct delivery *delivery)
{
    atomic_store(&delivery->gap_at_ms, clock_steady_ms());
    atomic_fetch_add(&delivery->gaps, 1);
}

void trial_suspect(const struct delivery *delivery, bool has_bucket)
{
    char resource[sizeof(READ_PROBE) + sizeof(delivery->name)];
    (void)snprintf(resource, sizeof(resource), READ_PROBE "%s", delivery->name);
    worker_suspect(delivery->worker->process, delivery->id, delivery->name);
    if (has_bucket) {
        worker_suspect(delivery->worker->process, delivery->id, resource);
    }
}

void trial_note_response(const struct delivery *delivery, const struct sink *sink,
                         bool is_transformation)
{
    (void)worker_note_response(delivery->worker->process, delivery->id, is_transformation,
                               sink_http_status(sink));
}

void lane_input(struct lane *lane, const struct window_input *input)
{
    (void)pthread_mutex_lock(&lane->lock);
    (void)window_step(&lane->window, clock_steady_ms(), input);
    if (input->type == WINDOW_LOST) {
        atomic_store(&lane->stop, true);
    }
    (void)pthread_cond_broadcast(&lane->news);
    (void)pthread_mutex_unlock(&lane->lock);
}

uint64_t lane_gathered(struct lane *lane)
{
    (void)pthread_mutex_lock(&lane->lock);
    uint64_t bytes = lane->window.open.again || lane->window.open.cut ? 0 : lane->open.bytes;
    (void)pthread_mutex_unlock(&lane->lock);
    return bytes;
}
