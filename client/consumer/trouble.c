/* What a consumer retries: each error is reported once, and can be looked up while it lasts. */
#include <string.h>

#include "client/consumer/consumer.h"

static struct consumer_trouble *trouble_of(struct weir_consumer *consumer, struct weir_lease *lease)
{
    return lease != NULL ? &lease->trouble : &consumer->sync_trouble;
}

void consumer_trouble(struct weir_consumer *consumer, struct weir_lease *lease, enum status status,
                      const char *text)
{
    struct consumer_trouble *trouble = trouble_of(consumer, lease);
    struct weir_error error;
    CHECK(status != STATUS_OK);
    (void)handle_error(&error, status, "%s", text);
    if (trouble->error.status == error.status && strcmp(trouble->error.text, error.text) == 0) {
        return;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    if (trouble->error.status == WEIR_OK) {
        list_push(&consumer->troubles, &trouble->node);
    }
    trouble->error = error;
    (void)pthread_mutex_unlock(&consumer->lock);
    if (consumer->processor.trouble != NULL) {
        consumer->processor.trouble(lease, &error, consumer->processor.context);
    }
}

void consumer_end_trouble(struct weir_consumer *consumer, struct weir_lease *lease)
{
    struct consumer_trouble *trouble = trouble_of(consumer, lease);
    if (trouble->error.status != WEIR_OK) {
        (void)pthread_mutex_lock(&consumer->lock);
        list_remove(&trouble->node);
        trouble->error.status = WEIR_OK;
        (void)pthread_mutex_unlock(&consumer->lock);
    }
}

void weir_consumer_trouble(struct weir_consumer *consumer, struct weir_error *out)
{
    (void)pthread_mutex_lock(&consumer->lock);
    *out = list_empty(&consumer->troubles)
               ? (struct weir_error){.status = WEIR_OK}
               : CONTAINER_OF(consumer->troubles.next, struct consumer_trouble, node)->error;
    (void)pthread_mutex_unlock(&consumer->lock);
}
