/* A reading of the stream, shards, span and filter that a call's parameters name. */
#pragma once

#include "apps/console/records/reading.h"
#include "apps/console/request/filter.h"

/* Starts zeroed. */
struct record_scan {
    struct weir_stream *stream;
    struct record_filter filter;
    struct reading reading;       /* the caller adds its callbacks */
    struct user_session *counted; /* against whose limit it counts */
};

/* Checks the permission and the session's limit, and plans ranges up to the present ends of the shards.
 * False: the call has failed. Release it either way. */
bool record_scan_open(struct record_scan *scan, struct call *call);
void record_scan_release(struct record_scan *scan);

/* May fail the call. */
bool record_scan_matches(struct record_scan *scan, const struct shown_record *shown);
/* The value of `cursor` that continues it; "": all ranges are done. */
const char *record_scan_cursor(const struct record_scan *scan);
