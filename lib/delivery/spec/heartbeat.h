/* Every worker sends a heartbeat each second, as a report of this definition. Its body is the id of
 * the process, which tells workers apart that share a certificate, and then a JSON object:
 *
 *   {"program": "weir-delivery", "name": …,
 *    "yielded": why it leaves work to other workers, or "",
 *    "cannot_start": why its next start would fail, or ""; workers of 1.0 are known by its absence,
 *    "probes", "rejections": see apps/worker/} */
#pragma once

#include <stdint.h>

#define HEARTBEAT_DEFINITION (UINT64_MAX - 1)
#define HEARTBEAT_KIND       "worker" /* has no definitions, so its list is short */

enum { HEARTBEAT_ID_BYTES = 32 };
