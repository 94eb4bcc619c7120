/* A subscription as a line of an import or export: the input of SNS's Subscribe, without the topic.
 *
 *     {"Protocol":"https","Endpoint":"https://example.com/7","Attributes":{"RawMessageDelivery":"true"}}
 *
 * Pure, any thread. */
#pragma once

#include "base/arena.h"
#include "base/json.h"
#include "proto/schema/topic.pb-c.h"

/* What a line has to fit. */
struct subscription_scope {
    const char *region, *account;
    bool is_fifo; /* the topic */
};

/* Validates it as Subscribe does. The row and its texts are in the arena, and its password is in clear.
 * INVALID, NO_MEMORY. */
NODISCARD enum status subscription_line_read(struct bytes line, struct subscription_scope scope,
                                             struct arena *arena, Weir__SubscriptionRow **out,
                                             struct error *error);

/* With its line end, and without its ReplayPolicy. */
void subscription_line_write(const Weir__SubscriptionRow *row, struct subscription_scope scope,
                             struct json *out);

/* As in SNS, such as "https". */
const char *subscription_protocol_name(const Weir__SubscriptionRow *row);

/* Whether its endpoint shows stars for a password. */
bool subscription_hides_password(const Weir__SubscriptionRow *row);
