/* The rule for the distance between brokers, by their metrics. */
#include <string.h>

#include "apps/status/prom.h"
#include "apps/status/rules.h"

enum { SLOW_LINK_MS = 150 };

struct slow_links {
    size_t count;
    double longest_ms;
    char peer[PROM_LABEL_BYTES]; /* at the end of that one */
};

static const char round_trip_metric[] = "weir_peer_round_trip_seconds";

/* Leaves out those to brokers that have been named. */
static struct slow_links find_slow_links(const struct judge *judge,
                                         const struct weir_process_answer *answer)
{
    struct slow_links slow = {0};
    const char *at = answer->error.status == WEIR_OK ? answer->text : "";
    char peer[PROM_LABEL_BYTES];
    double seconds = 0;
    while (prom_next(&at, round_trip_metric, "peer", peer, &seconds)) {
        if (seconds * 1000 < SLOW_LINK_MS || judge_has(judge, CODE(link_slow), peer)) {
            continue;
        }
        slow.count++;
        if (seconds * 1000 > slow.longest_ms) {
            slow.longest_ms = seconds * 1000;
            memcpy(slow.peer, peer, sizeof(peer));
        }
    }
    return slow;
}

/* Both ends report a link. A broker that is far from all others is named once, and they are not. */
void judge_links(struct judge *judge, const struct weir_process_ask *asks,
                 const struct weir_process_answer *answers, size_t count)
{
    for (size_t round = 0; round < count; round++) {
        struct slow_links worst = {0};
        const char *name = NULL;
        for (size_t i = 0; i < count; i++) {
            const struct slow_links slow = find_slow_links(judge, &answers[i]);
            if (slow.count > worst.count && !judge_has(judge, CODE(link_slow), asks[i].name)) {
                worst = slow;
                name = asks[i].name;
            }
        }
        if (name == NULL) {
            return;
        }
        judge_add(
            judge, ABOUT(CODE(link_slow), "broker", name), WARNING,
            "check the network between them for congestion or a detour, or move that broker closer",
            "%s has a slow link to %zu broker%s: a round trip to %s takes %.0f ms, and should take less than %d",
            name, worst.count, worst.count == 1 ? "" : "s", worst.peer, worst.longest_ms,
            SLOW_LINK_MS);
    }
}
