/* For a program that receives messages on behalf of a handler, which gets their receipt handles too. */
#pragma once

#include <weir/queue.h>

/* As weir_queue_receive(), but a message that has used all its receives comes once more, with a
 * `receive_count` of 0. It is not for the handler, and becomes a dead letter when the caller confirms it. */
WEIR_NODISCARD enum weir_status queue_receive_on_behalf(
    struct weir_client *client, const char *queue, const struct weir_queue_receive_options *options,
    uint32_t timeout_ms, struct weir_queue_messages **out, struct weir_error *error);

struct queue_hiding {
    uint32_t held_ms; /* the visibility timeout of the caller's receive and renewals; not 0 */
    uint32_t visibility_ms;
    uint32_t elapsed_ms; /* not 0: the queue's timeout less this replaces `visibility_ms` */
    bool is_untried;     /* the receives do not count, and the handles become invalid */
    bool confirms;       /* with `is_untried` and no `visibility_ms` */
};

/* As weir_queue_extend(), but it skips the messages whose timeout the handler has changed. */
WEIR_NODISCARD enum weir_status queue_hide_on_behalf(struct weir_client *client,
                                                     const struct weir_queue_receipts *receipts,
                                                     struct queue_hiding hiding,
                                                     uint32_t timeout_ms, struct weir_error *error);
