/* A feature that older brokers cannot serve is first used when all brokers know it. From then on
 * older ones cannot register. */
#include "controller/rpc/internal.h"
#include "proto/schema/command_version.h"

static bool knows(const struct client *client, enum broker_feature feature)
{
    return feature == FEATURE_KAFKA    ? session_commands(client->session) >= COMMAND_VERSION_7
           : feature == FEATURE_QUEUES ? client->knows_queues
                                       : client->knows_archive;
}

enum status brokers_check_feature(const struct controller *c, enum broker_feature feature,
                                  const char *what, struct error *error)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    bool is_used = feature == FEATURE_KAFKA    ? settings->has_kafka
                   : feature == FEATURE_QUEUES ? settings->has_queues
                                               : settings->archive != NULL;
    /* Version 7 has all these features. A broker that returns with an older one is rejected. */
    bool away_knows = settings->brokers_version >= COMMAND_VERSION_7;
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count && !is_used; i++) {
        const struct client *client = brokers_client(c, brokers[i].id);
        if (client != NULL && !knows(client, feature)) {
            return error_set(error, STATUS_UNSUPPORTED,
                             "broker-%u runs an older version, which does not know %s: upgrade "
                             "it first",
                             brokers[i].id, what);
        }
        if (client == NULL && !away_knows && !brokers_is_gone(c, &brokers[i])) {
            /* One that counts as alive is about to register. */
            return error_set(error, brokers[i].alive ? STATUS_UNAVAILABLE : STATUS_UNSUPPORTED,
                             "broker-%u is away and may run an older version, which does not know "
                             "%s: start it, or remove it",
                             brokers[i].id, what);
        }
    }
    const char *worker =
        feature == FEATURE_KAFKA && !is_used ? archive_worker_without_ordinals(c) : NULL;
    if (worker != NULL) {
        return error_set(
            error, STATUS_UNSUPPORTED,
            "the archivist %.100s runs an older version, which does not know %s: upgrade it first",
            worker, what);
    }
    return STATUS_OK;
}
