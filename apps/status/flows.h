/* The findings about flows of data (lib/flow/flow.h), as far as a handle may see them. */
#pragma once

#include <weir/archive.h>

#include "apps/status/finding.h"
#include "apps/status/probe.h"
#include "base/arena.h"
#include "lib/flow/flow.h"

/* Adds its findings, if it has any. `archive` makes those of the archive more precise, and may be NULL.
 * Pure. */
void judge_flow(struct judge *judge, const Weir__Flow *flow, const struct weir_archive *archive);
/* The same for the 16 most urgent flows of each kind; the others count as left out. Sorts `all`, and
 * removes the flows without a finding. */
void judge_flows(struct judge *judge, Weir__Flows *all, const struct weir_archive *archive);
struct about;
/* For judge_flow(): those that only an SQL application has. True: one of them explains its error. */
bool judge_sql(struct judge *judge, const Weir__Flow *flow, const struct about *about);
/* The warning that not all flows were judged. */
void judge_flows_unknown(struct judge *judge, const char *why);

/* One object without a key. */
void flow_write(const Weir__Flow *flow, struct json *json);

/* Asks the active controller, and adds the findings. With `reads_ages` it reads the oldest waiting
 * records of consumers, while there is time: the controller knows only a lower bound of their age.
 * *out is in the arena. UNSUPPORTED from controllers up to bc0af23f. Blocks; any thread. */
NODISCARD enum weir_status flows_check(const struct probe *probe, bool reads_ages,
                                       struct judge *judge, struct arena *arena, Weir__Flows **out);
