/* A queue or a topic of this cluster, whose name is `url`. */
#include "lib/aws/message_names.h"
#include "lib/delivery/spec/usable.h"

static enum status check_no_login(const struct target *target, struct error *error)
{
    return target->access_key[0] == '\0' && target->role[0] == '\0' && target->authority[0] == '\0'
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "--user and --ca-file do not apply to a queue or topic of this cluster");
}

static enum status check_queue_target(const struct target *target, struct error *error)
{
    return sqs_is_queue_name(bytes_of_string(target->url))
               ? check_no_login(target, error)
               : error_set(error, STATUS_INVALID,
                           "--queue must be the name of a standard or FIFO queue, not '%.100s'",
                           target->url);
}

static enum status check_topic_target(const struct target *target, struct error *error)
{
    return sns_is_topic_name(bytes_of_string(target->url))
               ? check_no_login(target, error)
               : error_set(error, STATUS_INVALID, "--topic must be a topic's name, not '%.100s'",
                           target->url);
}

/* options.def gives it no --through and no --backup: a function's results and a backup's objects have
 * no partition keys, which FIFO needs. */
static enum status check_messages(const struct spec *spec, struct error *error)
{
    if (!spec->as_messages) {
        return error_set(error, STATUS_INVALID,
                         "target %s is a queue or a topic, and the delivery was not created for "
                         "one: create a new delivery",
                         spec->target);
    }
    return STATUS_OK;
}

const struct target_traits queue_traits = {.messages = TARGET_SENDS_MESSAGES,
                                           .check = check_queue_target,
                                           .check_spec = check_messages};
const struct target_traits topic_traits = {.messages = TARGET_PUBLISHES_MESSAGES,
                                           .check = check_topic_target,
                                           .check_spec = check_messages};
