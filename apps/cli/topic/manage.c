/* Creating and deleting topics and subscriptions. */
#include <string.h>

#include "apps/cli/topic/topic.h"
#include "base/cleanup.h"
#include "base/split.h"
#include "lib/topics/filter.h"

enum { ARCHIVE_DAYS_MAX = 365 };

/* `member` of the output is an ARN; NULL: it has none. */
static int print_outcome(struct topic_calls *calls, const char *member)
{
    if (calls->program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "topic", calls->name);
        if (member != NULL) {
            json_string(&json, "arn", topic_member(calls, calls->output, member));
        }
        json_object_end(&json);
        return program_print_json(calls->program, &json);
    }
    if (member != NULL) {
        (void)printf("%s\n", topic_member(calls, calls->output, member));
    }
    return EXIT_CODE_OK;
}

static int call_and_print(struct topic_calls *calls, const char *operation, const char *member)
{
    int code = topic_call(calls, operation);
    return code == EXIT_CODE_OK ? print_outcome(calls, member) : code;
}

static void begin_attributes(struct topic_calls *calls)
{
    const char *value;
    json_object_begin(&calls->input, "Attributes");
    for (size_t i = 0; (value = topic_next_attribute(calls, i)) != NULL; i++) {
        json_string(&calls->input, NULL, value);
    }
}

int run_topic_create(struct program *program, const char *const *words)
{
    AUTO(topic_calls_release) struct topic_calls calls = {0};
    struct values values = {.program = program};
    unsigned days = (unsigned)values_number(&values, "--archive-days", 1, ARCHIVE_DAYS_MAX, 0);
    topic_check_attributes(&values);
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? topic_calls_open(&calls, program, words[0]) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    json_string(&calls.input, "Name", calls.name);
    begin_attributes(&calls);
    if (weir_queue_kind_of(calls.name) == WEIR_QUEUE_FIFO) {
        json_string(&calls.input, "FifoTopic", "true");
    }
    if (days != 0) {
        json_text(&calls.input, "ArchivePolicy",
                  arena_format(&calls.arena, "{\"MessageRetentionPeriod\":\"%u\"}", days));
    }
    json_object_end(&calls.input);
    return call_and_print(&calls, "CreateTopic", "TopicArn");
}

static int delete_with_archive(struct topic_calls *calls)
{
    if (args_given(&calls->program->args, "--with-archive", 0) == NULL) {
        return program_fail(calls->program, WEIR_INVALID,
                            "topic %s has an archive: --with-archive deletes both", calls->name);
    }
    json_string(&calls->input, "TopicArn", calls->arn);
    json_string(&calls->input, "AttributeName", "ArchivePolicy");
    json_string(&calls->input, "AttributeValue", "{}");
    int code = topic_call(calls, "SetTopicAttributes");
    json_string(&calls->input, "TopicArn", calls->arn);
    return code == EXIT_CODE_OK ? call_and_print(calls, "DeleteTopic", NULL) : code;
}

int run_topic_delete(struct program *program, const char *const *words)
{
    AUTO(topic_calls_release) struct topic_calls calls = {0};
    int code = topic_calls_open(&calls, program, words[0]);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    json_string(&calls.input, "TopicArn", calls.arn);
    enum weir_status found = topic_try(&calls, "GetTopicAttributes");
    if (found == WEIR_NOT_FOUND) { /* DeleteTopic would succeed */
        return program_fail(program, WEIR_NOT_FOUND, "topic %.256s does not exist", calls.name);
    }
    json_string(&calls.input, "TopicArn", calls.arn);
    enum weir_status status = topic_try(&calls, "DeleteTopic");
    if (status == WEIR_INVALID && found != WEIR_INVALID) { /* the name is valid */
        return delete_with_archive(&calls);
    }
    return status == WEIR_OK ? print_outcome(&calls, NULL) : program_error(program, &calls.error);
}

/* The short names of endpoints. */
struct kind {
    const char *prefix, *protocol;
    enum arn_kind arn;
};

static const struct kind *kind_of(const char *word)
{
    static const struct kind kinds[] = {{"function:", "lambda", ARN_FUNCTION},
                                        {"stream:", "kinesis", ARN_STREAM},
                                        {"delivery:", "firehose", ARN_DELIVERY},
                                        {"", "sqs", ARN_QUEUE}};
    const struct kind *kind = kinds;
    while (strncmp(word, kind->prefix, strlen(kind->prefix)) != 0) {
        kind++;
    }
    return kind;
}

/* The ARNs are compared from behind the account on. */
bool topic_has_short_name(const struct weir_topic_subscription *subscription, const char *word)
{
    const struct kind *kind = kind_of(word);
    char arn[ARN_BYTES];
    const char *tail =
        strchr(arn_format((struct arn_scope){"", "*"}, kind->arn, word + strlen(kind->prefix), arn),
               '*') +
        1;
    size_t size = strlen(subscription->endpoint);
    return strcmp(subscription->protocol, kind->protocol) == 0 && size > strlen(tail) &&
           strcmp(subscription->endpoint + size - strlen(tail), tail) == 0;
}

static void add_endpoint(struct topic_calls *calls, const char *word)
{
    static const char arn[] = "arn:aws:";
    bool is_arn = strncmp(word, arn, strlen(arn)) == 0;
    if (is_arn || strstr(word, "://") != NULL) {
        const char *protocol = is_arn ? word + strlen(arn) : word;
        json_text(&calls->input, "Protocol", bytes_of(protocol, strcspn(protocol, ":")));
        json_string(&calls->input, "Endpoint", word);
        return;
    }
    const struct kind *kind = kind_of(word);
    json_string(&calls->input, "Protocol", kind->protocol);
    json_string(&calls->input, "Endpoint",
                topic_calls_arn(calls, kind->arn, word + strlen(kind->prefix)));
}

/* SNS accepts a queue that does not exist, and then drops its messages. A name may be a typing error. */
static int check_queue(const struct program *program, const char *word)
{
    const struct weir_queue_request request = {.action = WEIR_QUEUE_GET, .name = word};
    return word != NULL && strchr(word, ':') == NULL &&
                   weir_queue_admin(program->client, &request, program->timeout_ms, NULL, NULL) ==
                       WEIR_NOT_FOUND
               ? program_fail(program, WEIR_NOT_FOUND, "queue %.200s does not exist", word)
               : EXIT_CODE_OK;
}

/* The options of a subscription as SNS's attributes. */
enum { SETTING_RAW, SETTING_SCOPE, SETTING_FILTER, SETTING_DEAD_LETTER, SUBSCRIPTION_SETTINGS };
static const struct {
    const char *option, *attribute, *fallback;
} subscription_settings[] = {{"raw", "RawMessageDelivery", "false"},
                             {"filter", "FilterPolicyScope", "MessageAttributes"},
                             {"filter", "FilterPolicy", "{}"},
                             {"dead-letter", "RedrivePolicy", "{}"}};

struct subscription_wish {
    const char *values[SUBSCRIPTION_SETTINGS]; /* NULL: not given */
    char redrive[ARN_BYTES + 32];
};

/* Also opens the calls. */
static int read_wish(struct topic_calls *calls, struct values *values, const char *topic,
                     struct subscription_wish *out)
{
    const char *filter = values_text(values, "--filter");
    const char *dead_letters = values_text(values, "--dead-letter");
    bool filters_body = values_text(values, "--filter-body") != NULL;
    values_require(values, filter != NULL || !filters_body, "--filter-body needs --filter");
    int code = values_finish(values);
    code = code == EXIT_CODE_OK ? topic_calls_open(calls, values->program, topic) : code;
    code = code == EXIT_CODE_OK ? check_queue(values->program, dead_letters) : code;
    out->values[SETTING_RAW] = values_text(values, "--raw") != NULL ? "true" : NULL;
    out->values[SETTING_FILTER] = filter;
    out->values[SETTING_SCOPE] = filters_body     ? "MessageBody"
                                 : filter != NULL ? "MessageAttributes"
                                                  : NULL;
    if (code == EXIT_CODE_OK && dead_letters != NULL) {
        (void)snprintf(out->redrive, sizeof(out->redrive), "{\"deadLetterTargetArn\":\"%s\"}",
                       topic_calls_arn(calls, ARN_QUEUE, dead_letters));
        out->values[SETTING_DEAD_LETTER] = out->redrive;
    }
    return code;
}

static bool has_attribute(const struct program *program, const char *name)
{
    const char *text;
    for (size_t i = 0; (text = args_given(&program->args, "--attribute", i)) != NULL; i++) {
        if (bytes_are(bytes_of(text, strcspn(text, "=")), name)) {
            return true;
        }
    }
    return false;
}

/* Subscribe compares only the attributes that it is given with those of an existing subscription. So
 * the defaults are given too: otherwise it would succeed, and leave an old filter in place. */
int run_topic_subscribe(struct program *program, const char *const *words)
{
    AUTO(topic_calls_release) struct topic_calls calls = {0};
    struct values values = {.program = program};
    struct subscription_wish wish = {0};
    topic_check_attributes(&values);
    int code = read_wish(&calls, &values, words[0], &wish);
    code = code == EXIT_CODE_OK ? check_queue(program, words[1]) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    json_string(&calls.input, "TopicArn", calls.arn);
    json_bool(&calls.input, "ReturnSubscriptionArn", true);
    add_endpoint(&calls, words[1]);
    begin_attributes(&calls);
    for (size_t i = 0; i < SUBSCRIPTION_SETTINGS; i++) {
        const char *name = subscription_settings[i].attribute, *value = wish.values[i];
        bool is_default = value == NULL || strcmp(value, subscription_settings[i].fallback) == 0;
        if (!is_default || !has_attribute(program, name)) {
            json_string(&calls.input, name, is_default ? subscription_settings[i].fallback : value);
        }
    }
    json_object_end(&calls.input);
    enum weir_status status = topic_try(&calls, "Subscribe");
    if (status == WEIR_OK) {
        return print_outcome(&calls, "SubscriptionArn");
    }
    return program_fail(program, status, "%.256s: %s%s", calls.name, calls.error.text,
                        strstr(calls.error.text, "already exists") != NULL
                            ? ". Change that subscription, as with 'topic update-subscription'"
                            : "");
}

static enum weir_status set_setting(struct topic_calls *calls, const char *id,
                                    const struct subscription_wish *wish, size_t index)
{
    if (wish->values[index] == NULL) {
        return WEIR_OK;
    }
    json_text(&calls->input, "SubscriptionArn",
              arena_format(&calls->arena, "%s:%s", calls->arn, id));
    json_string(&calls->input, "AttributeName", subscription_settings[index].attribute);
    json_string(&calls->input, "AttributeValue", wish->values[index]);
    return topic_try(calls, "SetSubscriptionAttributes");
}

/* A filter for the body may be nested, and one for attributes may not. So a nested filter has to be
 * replaced before its scope, and any other after it. */
static enum weir_status set_settings(struct topic_calls *calls, const char *id,
                                     const struct subscription_wish *wish)
{
    enum weir_status status = set_setting(calls, id, wish, SETTING_DEAD_LETTER);
    status = status == WEIR_OK ? set_setting(calls, id, wish, SETTING_RAW) : status;
    if (status != WEIR_OK) {
        return status;
    }
    status = set_setting(calls, id, wish, SETTING_SCOPE);
    if (status != WEIR_INVALID) {
        return status == WEIR_OK ? set_setting(calls, id, wish, SETTING_FILTER) : status;
    }
    status = set_setting(calls, id, wish, SETTING_FILTER);
    return status == WEIR_OK ? set_setting(calls, id, wish, SETTING_SCOPE) : status;
}

/* Before any call, so that a bad filter does not leave the old one with a new scope. */
static void check_filter(struct values *values)
{
    const char *text = values_text(values, "--filter");
    bool filters_body = values_text(values, "--filter-body") != NULL;
    struct filter *filter = NULL;
    struct error why = {0};
    enum status status =
        filter_compile(bytes_of_string(text != NULL ? text : ""),
                       filters_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES, &filter, &why);
    values_require(values, status == STATUS_OK, "--filter: %s", why.text);
    filter_free(filter);
}

static void take_unset_settings(struct values *values, struct subscription_wish *wish)
{
    const char *list = values_text(values, "--unset");
    bool is_given = list != NULL && list[0] != '\0';
    for (struct bytes rest = bytes_of_string(is_given ? list : ""); rest.size > 0;) {
        const struct bytes name = bytes_split(&rest, ',');
        bool is_known = false;
        for (size_t i = 0; i < SUBSCRIPTION_SETTINGS; i++) {
            if (bytes_are(name, subscription_settings[i].option)) {
                values_require(values, wish->values[i] == NULL, "--%s is both given and unset",
                               subscription_settings[i].option);
                wish->values[i] = subscription_settings[i].fallback;
                is_known = true;
            }
        }
        values_require(values, is_known, "--unset takes raw, filter and dead-letter");
    }
    for (size_t i = 0; i < SUBSCRIPTION_SETTINGS; i++) {
        is_given |= wish->values[i] != NULL;
    }
    values_require(values, is_given, "no setting is given");
}

int run_topic_update_subscription(struct program *program, const char *const *words)
{
    AUTO(topic_calls_release) struct topic_calls calls = {0};
    struct values values = {.program = program};
    struct subscription_wish wish = {0};
    char id[UUID_TEXT_BYTES];
    check_filter(&values);
    int code = read_wish(&calls, &values, words[0], &wish);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    take_unset_settings(&values, &wish);
    code = values_finish(&values);
    code = code == EXIT_CODE_OK ? topic_find_subscription(program, calls.name, words[1], id) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    enum weir_status status = set_settings(&calls, id, &wish);
    return status == WEIR_OK
               ? print_outcome(&calls, NULL)
               : program_fail(program, status, "%.256s: %s", calls.name, calls.error.text);
}

int run_topic_unsubscribe(struct program *program, const char *const *words)
{
    AUTO(topic_calls_release) struct topic_calls calls = {0};
    char id[UUID_TEXT_BYTES];
    int code = topic_calls_open(&calls, program, words[0]);
    code = code == EXIT_CODE_OK ? topic_find_subscription(program, calls.name, words[1], id) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    json_text(&calls.input, "SubscriptionArn", arena_format(&calls.arena, "%s:%s", calls.arn, id));
    return call_and_print(&calls, "Unsubscribe", NULL);
}
