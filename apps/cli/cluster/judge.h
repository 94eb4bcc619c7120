/* What keeps records from being taken or read, or soon will: a sentence each, and what to do. Pure:
 * weirctl health, cluster status and top all say the same. */
#pragma once

#include <weir/weir.h>

enum { JUDGE_FINDINGS_MAX = 64, JUDGE_TEXT_BYTES = 400 };

struct judge_finding {
    bool stops; /* records are refused or not read now; else they may be, after one more loss */
    char what[JUDGE_TEXT_BYTES], todo[JUDGE_TEXT_BYTES];
};

struct judge {
    size_t count, left_out; /* more than fit */
    struct judge_finding finding[JUDGE_FINDINGS_MAX];
};

/* By the controllers' word alone. */
void judge_cluster(struct judge *judge, const struct weir_cluster *cluster);
/* What a process says of itself, or that it does not answer us. `host` and `port` as it advertises
 * them. */
void judge_process(struct judge *judge, const char *name, const char *host, unsigned port,
                   const struct weir_process_answer *answer);
/* Applications that nobody runs. */
void judge_apps(struct judge *judge, const struct weir_apps *apps);
/* A certificate that ends at `end_ms`; nothing when that is far. */
void judge_certificate(struct judge *judge, const char *whose, uint64_t end_ms, uint64_t now_ms);

/* `used` of a limit of a process or the cluster, 1: all; nothing when that is far. */
void judge_limit(struct judge *judge, const char *where, const char *limit, double used);

/* As the active controller sees it; without one, as the metadata have it. */
bool judge_is_away(const struct weir_cluster *cluster, const struct weir_broker_status *broker);
bool judge_stops(const struct judge *judge); /* whether anything does */
/* The first thing that stops records, with what to do; false: nothing does. */
bool judge_worst(const struct weir_cluster *cluster, char *out, size_t size);
