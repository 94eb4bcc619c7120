/* What brokers ask of a weir-analyst, since they do not parse SQL (docs/decisions/0041).
 *
 * A request is a short-lived definition of this kind. Every worker that sees it responds with a report
 * for it. The broker takes the first response and deletes the request. Both are JSON:
 *
 *   {"discover": STREAM}              the result is the response of DiscoverInputSchema
 *
 *   {"application": NAME,             the result is the next body of that application, with empty
 *    "version": 0 if it is new,       texts in "sql", "api" and "tables", since a report is small
 *    "sql": …, "code_offset": …,
 *    "now_ms": …, "is_first_run": whether it is started, and has never run,
 *    "loss": "ACCEPT" or "REFUSE" that of state, or nothing to warn of it,
 *    "start": "NOW", "TRIM_HORIZON", or nothing to continue}
 *
 *   {"result": …} or {"error": AWS'S EXCEPTION, "message": …} */
#pragma once

#define WORKER_REQUEST_KIND "sql-request"

enum { WORKER_RESPONSE_BYTES_MAX = 64 * 1024 };
