/* What the files about deliveries share. */
#pragma once

#include <weir/definitions.h>

#include "apps/cli/common/program.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

/* Makes a change, and tells programs (--json) what the definition is now. The exit code. */
int delivery_change(struct program *program, const struct weir_define_options *options);

/* Sets *out if --input-format is given. INVALID. */
NODISCARD enum status delivery_take_input_format(const struct program *program,
                                                 enum input_format *out, struct error *error);
/* For --columns auto: sets the columns from a sample of the source, and the input format if the sample needs one. */
NODISCARD enum status delivery_infer_columns(const struct program *program, struct spec *spec,
                                             struct error *error);

/* Applies --invoke and its options, and rejects those that do not go with them. The exit code. */
int delivery_take_invoke(const struct program *program, bool is_new, struct spec *spec);
/* False, too, if the delivery cannot be fetched. */
bool delivery_reads_queue(const struct program *program, const char *name);

/* Reads a target without its secrets, or prints why it cannot. Returns the exit code. */
struct target;
int delivery_find_target(struct program *program, const char *name, struct target *out);
