/* What the files of this folder ask of each other. */
#pragma once

#include "controller/active/duty.h"
#include "controller/active/queues/queues.h"

/* The streams of the ledgers that are reported as damaged. Borrowed for this turn of the loop. */
uint32_t *ledgers_damaged(const struct controller *c, size_t *out_count);

/* Replies to a QUEUE_LOADS with the surveys that administrators wait for. */
void surveys_reply(struct controller *c, struct session_call *call);
