/* What any thread may change in a running consumer. A pause takes effect at once; all else has to wake the loop. */
#include "client/consumer/consumer.h"

static void on_resumed(struct net_mail *mail)
{
    struct weir_consumer *consumer = CONTAINER_OF(mail, struct weir_consumer, resume_mail);
    (void)pthread_mutex_lock(&consumer->lock);
    while (!list_empty(&consumer->resumed)) {
        core_touch(&consumer->core,
                   &CONTAINER_OF(list_pop(&consumer->resumed), struct weir_lease, resumed)->core);
    }
    if (consumer->is_all_resumed) {
        core_touch_all(&consumer->core);
    }
    consumer->is_all_resumed = consumer->is_resume_sent = false;
    (void)pthread_mutex_unlock(&consumer->lock);
    if (!consumer->core.stopped) {
        consumer_begin_stop_at_tip(consumer);
        consumer_pump(consumer);
    }
}

/* `lease` is NULL for all. */
static void wake(struct weir_consumer *consumer, struct weir_lease *lease)
{
    if (handle_is_inherited(consumer->client)) {
        return;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    if (lease == NULL) {
        consumer->is_all_resumed = true;
    } else if (list_empty(&lease->resumed)) {
        list_push(&consumer->resumed, &lease->resumed);
    }
    if (!consumer->is_resume_sent && !consumer->stopped && !consumer->core.is_stop_asked) {
        consumer->is_resume_sent = true;
        consumer->resume_mail.run = on_resumed;
        net_mailbox_send(consumer->client->mailbox, &consumer->resume_mail);
    }
    (void)pthread_mutex_unlock(&consumer->lock);
}

void weir_consumer_pause(struct weir_consumer *consumer)
{
    consumer->core.is_paused = true;
}

void weir_consumer_resume(struct weir_consumer *consumer)
{
    consumer->core.is_paused = false;
    wake(consumer, NULL);
}

void weir_consumer_gather(struct weir_consumer *consumer, uint32_t wait_ms)
{
    consumer->core.gather_ms = wait_ms;
    wake(consumer, NULL);
}

void weir_consumer_stop_at_tip(struct weir_consumer *consumer)
{
    consumer->stop_at_tip.is_wanted = true;
    wake(consumer, NULL);
}

void weir_lease_pause(struct weir_lease *lease)
{
    lease->core.is_paused = true;
}

void weir_lease_resume(struct weir_lease *lease)
{
    lease->core.is_paused = false;
    wake(lease->consumer, lease);
}
