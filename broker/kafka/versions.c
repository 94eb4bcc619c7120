/* Which requests are served, and why others are not. */
#include "broker/kafka/private.h"

void kafka_serve_api_versions(struct kafka_request *r)
{
    const struct kafka_handler *handlers = server_of(r->kafka)->handlers;
    struct kafka_api_versions_response *out = &r->out.api_versions;
    if (KAFKA_LIST(&r->arena, out->api_keys, api_range, KAFKA_APIS)) {
        out->api_keys.count = 0;
        for (uint32_t i = 0; i < KAFKA_APIS; i++) {
            const struct kafka_api_row *row = &kafka_apis[i];
            if (handlers[i].handle != NULL) {
                out->api_keys.at[out->api_keys.count++] = (struct kafka_api_range){
                    .api_key = row->key, .min_version = row->lowest, .max_version = row->highest};
            }
        }
    }
    kafka_respond(r);
}

const char *kafka_why_not_served(int16_t key)
{
    static const struct {
        int16_t first, last;
        const char *why;
    } reasons[] = {
        {24, 28, "Weir has no transactions"},
        {34, 34, "the controllers choose the disks of replicas"},
        {38, 41, "Weir has no delegation tokens; use roles"},
        {43, 43, "ElectLeaders: the controllers balance the leaders"},
        {45, 46, "the controllers place replicas, so partitions cannot be reassigned"},
        {48, 49, "Weir has no client quotas; set limits on the stream"},
        {50, 51, "SCRAM's credentials are access keys; see weirctl key"},
        {52, 59, "Weir's controllers do not use KRaft"},
        {61, 61, "DescribeProducers: Weir has no transactions"},
        {65, 66, "Weir has no transactions"},
        {68, 69, "groups use the classic protocol; set group.protocol=classic"},
        {71, 72, "Weir collects no telemetry of clients"},
        {76, 79, "Weir has no share groups; use a queue"},
        {88, 89, "Weir has no Streams groups; set group.protocol=classic"},
    };
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        if (key >= reasons[i].first && key <= reasons[i].last) {
            return reasons[i].why;
        }
    }
    return NULL;
}
