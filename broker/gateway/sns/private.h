/* The SNS API: what its files share.
 *
 * It validates requests and checks permissions. Topics are read from the catalog
 * (broker/queue/catalog), changes and everything about subscriptions go to the active controller,
 * and a publish is one append to the topic's stream. Workers deliver from there. The loop's thread
 * only. */
#pragma once

#include "base/hex.h"
#include "broker/gateway/messaging.h"
#include "broker/gateway/service.h"
#include "broker/queue/catalog/catalog.h"
#include "lib/aws/message_names.h"
#include "proto/schema/topic.pb-c.h"
#include "proto/schema/topic_settings.h"

enum { SNS_BATCH_MAX = 10, SNS_MESSAGE_BYTES = 256 * 1024, SNS_PAGE = 100 };

enum sns_error { SNS_OK, SNS_NOT_FOUND, SNS_NO_RESOURCE }; /* for a topic that does not exist */

#define SNS_NO_SMS  "Weir sends no SMS: subscribe an HTTP service that does."
#define SNS_NO_PUSH "Weir has no mobile push: subscribe an HTTP service that sends notifications."

struct sns_request;
typedef void sns_control_done(struct sns_request *q, const Weir__TopicControlReply *reply);

/* It lives in the arena of its gateway request, and ends with the response. */
struct sns_request {
    struct gateway_request *r;
    struct arena *arena;
    const struct value *input;
    char *name; /* of its topic; empty if there is none */
    const char *arn;
    const Weir__TopicRow *row; /* valid until the handler returns */
    uint64_t topic;
    uint8_t subscription[UUID_BYTES]; /* from its SubscriptionArn or Token */
    bool restores;                    /* the Token is of an UnsubscribeConfirmation */
    void *state;                      /* the handler's */

    Weir__TopicControl *control;
    sns_control_done *on_control_reply;
    struct append *append;
};

/* The caller has permission, and the input has its required members. `row` is the request's topic,
 * borrowed for the call; NULL only if the operation needs none. */
typedef void sns_handler(struct sns_request *q, const Weir__TopicRow *row);
sns_handler sns_publish, sns_publish_batch;
sns_handler sns_create_topic, sns_delete_topic, sns_list_topics, sns_get_topic, sns_set_topic;
sns_handler sns_edit_policy, sns_edit_tags, sns_list_tags, sns_get_protection;
sns_handler sns_subscribe, sns_confirm, sns_unsubscribe;
sns_handler sns_list_subscriptions, sns_get_subscription, sns_set_subscription;

/* The functions below that return false or NULL have rejected or restarted the request, which must
 * not be touched afterwards. */

/* ---- sns.c ---- */

/* Responds as the operation does when its topic or subscription does not exist. */
void sns_respond_missing(struct sns_request *q);

/* ---- request.c ---- */

/* `output` may be NULL. */
void sns_respond(struct sns_request *q, const struct value *output);
void sns_respond_text(struct sns_request *q, const char *member, const char *text);
/* InvalidParameter. Returns false. */
bool sns_invalid(struct sns_request *q, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* As gateway_fail(). */
void sns_reject_status(struct gateway_request *r, enum status status, const char *text);
/* Never NULL. */
char *sns_subscription_arn(struct sns_request *q, const char *topic_arn,
                           const Weir__SubscriptionRow *row);

bool sns_authorize_topic(struct sns_request *q, enum access_role role);
/* Whether the topic's key can be used, if it has one of its own. */
bool sns_check_key(struct sns_request *q, const Weir__TopicRow *row);

/* Sets q->control to a call about the request's topic and subscription, with empty settings. */
bool sns_begin_control(struct sns_request *q, Weir__TopicControl__Action action);
/* A call that fails rejects the request. `on_reply` NULL responds without output. */
void sns_call_control(struct sns_request *q, sns_control_done *on_reply);

/* ---- attributes.c ---- */

/* These put the request's Attributes, or its AttributeName and AttributeValue, into q->control. */
bool sns_read_topic_attributes(struct sns_request *q, const Weir__TopicRow *row);
bool sns_read_subscription_attributes(struct sns_request *q);
/* These add the settings to a map. */
void sns_write_topic_attributes(struct sns_request *q, const Weir__TopicRow *row,
                                struct value *map);
void sns_write_subscription_attributes(struct sns_request *q, const Weir__TopicRow *topic,
                                       const Weir__SubscriptionRow *row, struct value *map);
bool sns_check_policy(struct sns_request *q, const char *text);
/* The topic's own, or the default. Never NULL. */
char *sns_policy(struct sns_request *q, const Weir__TopicRow *row);

/* ---- protection.c ---- */

#define SNS_PROTECTION "DataProtectionPolicy" /* the member, and its name in TopicSettings.inert */

/* `text` is a JSON object, or empty. */
bool sns_check_protection(struct sns_request *q, const char *text);
/* Whether the topic's policy lets the message in. */
bool sns_inspect(struct sns_request *q, const Weir__TopicRow *row, const Weir__TopicRecord *record);

/* ---- append.c ---- */

/* The data of a record in a stream of topics; empty if the arena has failed. */
struct bytes sns_pack(struct sns_request *q, const Weir__TopicRecord *record);
/* Appends records, which are in the arena, to the request's topic: all or none. A failure rejects
 * the request. */
void sns_append(struct sns_request *q, Weir__TopicRecord *records, uint32_t count,
                void (*on_stored)(struct sns_request *q, uint64_t shard, uint64_t first_offset));

/* ---- subscribe.c ---- */

/* Reads Protocol and Endpoint, on which the permission may depend. */
bool sns_read_subscriber(struct sns_request *q);
const char *sns_protocol_name(Weir__SubscriptionRow__Protocol protocol); /* "" after the last */
/* A subscription's endpoint. The query of a URL is hidden from a caller who could not subscribe it. */
const char *sns_shown_endpoint(struct sns_request *q, const char *topic,
                               const Weir__SubscriptionRow *row);
/* Whether the caller could send to this queue itself. It never rejects. */
bool sns_could_send(struct sns_request *q, const char *queue);

static inline bool sns_is_http(const Weir__SubscriptionRow *row)
{
    return row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP ||
           row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS;
}

/* ---- confirm.c ---- */

/* Sets q->subscription and q->restores. */
bool sns_read_token(struct sns_request *q);
/* Has a confirmation with a new token sent to the subscriber, and then responds with `output`. */
void sns_send_confirmation(struct sns_request *q, const Weir__SubscriptionRow *row,
                           Weir__TopicRecord__Kind kind, struct value *output);
