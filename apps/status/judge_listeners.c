/* The rules for Kafka's listeners, by the brokers' metrics: a client must reach every broker. */
#include <string.h>

#include "apps/status/prom.h"
#include "apps/status/rules.h"

struct advertised {
    char listener[PROM_LABEL_BYTES], address[PROM_LABEL_BYTES];
};

static bool next_advertised(const char **at, struct advertised *out)
{
    static const char metric[] = "weir_kafka_listener";
    const char *same = *at;
    double value = 0;
    return prom_next(&same, metric, "listener", out->listener, &value) &&
           prom_next(at, metric, "address", out->address, &value);
}

/* One listener of the broker `name`, and the metrics of another broker. */
static void compare_listener(struct judge *judge, const char *name, const struct advertised *own,
                             const char *other, const char *metrics)
{
    bool has_listener = false, has_address = false;
    struct advertised its;
    for (const char *at = metrics; next_advertised(&at, &its);) {
        has_listener = has_listener || strcmp(its.listener, own->listener) == 0;
        /* Endpoints in different networks may have the same address. */
        has_address = has_address || (strcmp(its.listener, own->listener) == 0 &&
                                      strcmp(its.address, own->address) == 0);
    }
    if (has_address && !judge_has(judge, CODE(kafka_address_shared), name) &&
        !judge_has(judge, CODE(kafka_address_shared), other)) {
        judge_add(judge, ABOUT(CODE(kafka_address_shared), "broker", other), WARNING,
                  "give each broker its own host or port in kafka-advertised",
                  "%s and %s both advertise %s to Kafka's clients, which must reach each of them",
                  name, other, own->address);
    }
    /* Without topics it is quiet, so that brokers can get their listeners one after another. */
    if (!has_listener && prom_sum(metrics, "weir_kafka_topics") > 0 &&
        !judge_has(judge, CODE(kafka_listener_missing), other)) {
        judge_add(judge, ABOUT(CODE(kafka_listener_missing), "broker", other), WARNING,
                  "give all brokers the same listeners: kafka-listen-port, kafka-cleartext-port "
                  "and kafka-endpoints",
                  "%s lacks the Kafka listener '%s' of %s: clients of that listener cannot use "
                  "the partitions that it leads",
                  other, own->listener, name);
    }
}

void judge_listeners(struct judge *judge, const struct weir_process_ask *asks,
                     const struct weir_process_answer *answers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *at = answers[i].error.status == WEIR_OK ? answers[i].text : "";
        for (struct advertised own; next_advertised(&at, &own);) {
            for (size_t j = 0; j < count; j++) {
                if (j != i && answers[j].error.status == WEIR_OK) {
                    compare_listener(judge, asks[i].name, &own, asks[j].name, answers[j].text);
                }
            }
        }
    }
}
