/* What the files about deliveries share. */
#pragma once

#include <weir/definitions.h>

#include "apps/cli/common/program.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

/* Makes a change, and tells programs (--json) what the definition is now. The exit code. */
int delivery_change(struct program *program, const struct weir_define_options *options);

/* Applies the options to *spec, checks it and stores it; an update only in place of `version`. The exit code. */
int delivery_define(struct program *program, const char *name, struct spec *spec,
                    enum weir_define what, uint32_t version);

/* Sets *out if --input-format is given. INVALID. */
NODISCARD enum status delivery_take_input_format(const struct program *program,
                                                 enum input_format *out, struct error *error);
/* For --columns auto: sets the columns from a sample of the source, and the input format if the sample needs one. */
NODISCARD enum status delivery_infer_columns(const struct program *program, struct spec *spec,
                                             struct error *error);
/* Prints a hint if the stream begins with Debezium's events. */
void delivery_hint_at_input_format(const struct program *program, const struct spec *spec);
/* After an update of a table's columns: has a worker try them. False: it says that the table cannot get
 * them, and *why has its words. Other problems are printed as warnings. */
bool delivery_try_columns(struct program *program, const char *name, struct error *why);

/* Both leave the setting as it is if the option is not given. */
struct values;
void delivery_read_text(struct values *values, const char *option, char *out, size_t size);
void delivery_read_filter(struct values *values, struct spec *spec);

/* Applies --filter, --invoke and its options, and rejects those that do not go with them. The exit code. */
int delivery_take_invoke(const struct program *program, bool is_new, struct spec *spec);
/* False, too, if the delivery cannot be fetched. */
bool delivery_reads_queue(const struct program *program, const char *name);

/* Reads a target without its secrets, or prints why it cannot. Returns the exit code. */
struct target;
int delivery_find_target(struct program *program, const char *name, struct target *out);
