/* What keeps records from being taken or read, or soon will: a sentence each, and what to do. Pure:
 * weirctl health, cluster status and top all say the same. */
#pragma once

#include <weir/weir.h>

#include "apps/status/finding.h"

/* By the controllers' word alone. `now_ms` is Unix time. */
void judge_cluster(struct judge *judge, const struct weir_cluster *cluster, uint64_t now_ms);
/* No controller gave the status of the cluster: what each address of the bootstrap list answered
 * when it was asked directly. */
void judge_bootstrap(struct judge *judge, const struct weir_process_ask *asks,
                     const struct weir_process_answer *answers, size_t count);
/* What a process says of itself, or that it does not answer us. `host` and `port` as it advertises
 * them. */
void judge_process(struct judge *judge, const char *name, const char *host, unsigned port,
                   const struct weir_process_answer *answer);
/* Descriptors, inodes, a controller's disk and the shards that streams lack, by a process's metrics. */
void judge_resources(struct judge *judge, const char *name, const char *metrics);
/* An event loop that is saturated while others idle, by a broker's metrics. */
void judge_loops(struct judge *judge, const char *name, const char *metrics);
/* Data in memory or on a network file system, unless it is a trial cluster on one machine. */
void judge_filesystems(struct judge *judge, const struct weir_process_ask *asks,
                       const struct weir_process_answer *answers, size_t count);
/* Whether current replicas are no reason to wipe a disk: a broker
 * is on such a file system, or a copy has displaced a newer disk. */
bool judge_doubts_replicas(const struct weir_process_ask *asks,
                           const struct weir_process_answer *answers, size_t count);
/* Processes that would reject another's certificate on a new connection. */
void judge_trust(struct judge *judge, const struct weir_process_ask *asks,
                 const struct weir_process_answer *answers, size_t count);
/* Brokers that are too far from others. */
void judge_links(struct judge *judge, const struct weir_process_ask *asks,
                 const struct weir_process_answer *answers, size_t count);
/* The same for Kafka's listeners. */
void judge_listeners(struct judge *judge, const struct weir_process_ask *asks,
                     const struct weir_process_answer *answers, size_t count);
/* By the metrics of the process `name`: whom it rejects, and whose disk hangs. */
void judge_identity(struct judge *judge, const char *name, const char *metrics);
/* A ledger without a leader, or with parts that no queue has. */
void judge_ledger(struct judge *judge, const struct weir_cluster *cluster,
                  const struct weir_queue_ledger *ledger);
/* A certificate that ends at `end_ms`; nothing when that is far. */
void judge_certificate(struct judge *judge, const char *whose, uint64_t end_ms, uint64_t now_ms);
/* The same for a CA above the certificate of a broker or controller. */
void judge_issuer(struct judge *judge, const char *process, uint64_t end_ms, uint64_t now_ms);

/* `used` of a limit of a process or the cluster, 1: all; nothing when that is far. */
void judge_limit(struct judge *judge, const char *where, const char *limit, double used);

/* False: no finding stops records, but the shards of an awaited or silent broker may take none. */
bool judge_knows_if_stopped(const struct judge *judge);

/* As the active controller sees it; without one, as the metadata have it. An awaited one is not. */
bool judge_is_away(const struct weir_cluster *cluster, const struct weir_broker_status *broker);
/* Brokers are given by their index in the cluster. */
bool judge_has_expired(const struct weir_cluster *cluster, size_t broker, uint64_t now_ms);
/* Whether a connection failed because the other side's certificate has expired. */
bool judge_says_expired(const struct weir_process_answer *answer);
bool judge_stops(const struct judge *judge); /* whether anything does */
/* The first thing that stops records, else the first problem, with what to do; false: there is no
 * problem. */
bool judge_worst(const struct weir_cluster *cluster, uint64_t now_ms, char *out, size_t size);
