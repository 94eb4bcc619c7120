/* What weirctl top has measured: shown to people by top.c, to programs by top_json.c. */
#pragma once

#include "apps/cli/cluster/processes.h"
#include "apps/cli/sql/applications.h"
#include "apps/status/prom.h"

enum { TOP_STREAMS_MAX = 200 };

struct broker_view {
    char name[WEIR_NODE_NAME_BYTES], zone[WEIR_ZONE_BYTES];
    bool up, known, ready; /* known: it answered; without that its figures are not known */
    char why[200];
    uint32_t leaders, replicas, lacking;
    double in_bytes, in_records, out_bytes, out_records; /* sums */
    double commits, commit_s;
    double lag;
    uint64_t free_bytes;
};

struct stream_view {
    char name[PROM_LABEL_BYTES];
    double in_bytes, in_records, out_bytes, out_records;
};

struct view {
    struct processes processes;
    uint64_t at_ms;
    size_t broker_count, stream_count;
    struct broker_view *brokers;
    struct stream_view streams[TOP_STREAMS_MAX];
    uint32_t lacking;
    bool lacking_known;
    struct applications applications;
};

int top_print_json(const struct program *program, const struct view *view);
