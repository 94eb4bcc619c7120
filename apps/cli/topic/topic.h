/* What the commands on topics share. Functions that return an exit code have printed their error. */
#pragma once

#include "apps/cli/common/values.h"
#include "base/hex.h"
#include "base/json_tree.h"
#include "lib/access/arn.h"

/* Accepts an ARN, too. */
const char *topic_name_of(const char *word);
/* Whether `topic subscribe` takes the word for this endpoint: a queue's name, or "KIND:NAME". */
bool topic_has_short_name(const struct weir_topic_subscription *subscription, const char *word);
/* The ID of the subscription that a user has named by its ID, ARN, endpoint or queue. */
int topic_find_subscription(const struct program *program, const char *topic, const char *word,
                            char out[UUID_TEXT_BYTES]);

/* Calls of the SNS API about one topic. */
struct topic_calls {
    const struct program *program;
    struct weir_identity *identity;
    const char *name;
    char arn[ARN_BYTES];
    struct json input;         /* an open object */
    const struct node *output; /* of the last call that succeeded */
    struct weir_error error;   /* of the last call that failed */
    struct arena arena;        /* until the next call */
};

/* Release it in any case. */
int topic_calls_open(struct topic_calls *calls, const struct program *program, const char *topic);
void topic_calls_release(struct topic_calls *calls);
/* In the arena. */
const char *topic_calls_arn(struct topic_calls *calls, enum arn_kind kind, const char *name);
/* Both send the input, and begin the next one. */
WEIR_NODISCARD enum weir_status topic_try(struct topic_calls *calls, const char *operation);
int topic_call(struct topic_calls *calls, const char *operation);

/* A string of an object, in the arena; empty if it is missing. */
const char *topic_member(struct topic_calls *calls, const struct node *object, const char *name);
/* Records an error unless each --attribute is NAME=VALUE. */
void topic_check_attributes(struct values *values);
/* Writes the NAME of an --attribute as the input's next key, and returns its VALUE. NULL after the last. */
const char *topic_next_attribute(struct topic_calls *calls, size_t index);
