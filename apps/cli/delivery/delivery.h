/* What the files about deliveries share. */
#pragma once

#include <weir/definitions.h>

#include "apps/cli/common/program.h"
#include "lib/delivery/spec/options.h"

/* Makes a change, and tells programs (--json) what the definition is now. The exit code. */
int delivery_change(struct program *program, const struct weir_define_options *options);

/* Applies the options to *spec, checks it and stores it; an update only in place of `version`. The exit code. */
int delivery_define(struct program *program, const char *name, struct spec *spec,
                    enum weir_define what, uint32_t version);

/* The two pure steps of that, before and after the target's type is known. They leave --columns auto
 * as it is, and a queue's --retry-delay at 0 unless it is given. A new definition begins with
 * spec_init(). INVALID with a sentence. */
NODISCARD enum status delivery_read_options(const struct program *program, bool is_new,
                                            struct spec *spec, struct error *error);
NODISCARD enum status delivery_fit_options(const struct program *program, bool is_new,
                                           enum target_type type, struct spec *spec,
                                           struct error *error);
/* The second of them, and the checks of the whole definition. For --columns auto it samples the stream,
 * unless the program has this text, with the columns to begin with. */
#define DELIVERY_INITIAL_COLUMNS "initial-columns"
NODISCARD enum status delivery_complete_spec(const struct program *program, bool is_new,
                                             enum target_type type, struct spec *spec,
                                             struct error *error);
/* Sets one option, if it is given. `name` has no "--". */
NODISCARD enum status delivery_take_option(const struct program *program, const char *name,
                                           struct spec *spec, struct error *error);
/* Sets *out if --input-format is given. */
NODISCARD enum status delivery_take_input_format(const struct program *program,
                                                 enum input_format *out, struct error *error);
/* --from must be given. */
NODISCARD enum status delivery_take_from(const struct program *program, struct spec *out,
                                         struct error *error);
/* Whether the option is given or unset. */
bool delivery_changes_option(const struct program *program, const char *name);

/* For --columns auto: sets the columns from a sample of the source, and the input format if the sample needs one. */
NODISCARD enum status delivery_infer_columns(const struct program *program, struct spec *spec,
                                             struct error *error);
/* INVALID: the stream's records show that a declared column is misspelt. If they cannot all be read, or are
 * not what the columns get, the workers report that. */
NODISCARD enum status delivery_check_spelling(const struct program *program, const char *name,
                                              const struct spec *spec, struct error *error);
/* Prints a hint if the stream begins with Debezium's events. */
void delivery_hint_at_input_format(const struct program *program, const struct spec *spec);
/* After an update of a table's columns: has a worker try them. False: it says that the table cannot get
 * them, and *why has its words. Other problems are printed as warnings. */
bool delivery_try_columns(struct program *program, const char *name, struct error *why);

/* False, too, if the delivery cannot be fetched. */
bool delivery_reads_queue(const struct program *program, const char *name);

/* Reads a target without its secrets, or prints why it cannot. Returns the exit code. */
struct target;
int delivery_find_target(struct program *program, const char *name, struct target *out);
/* The target that `delivery target create` would store. Calls no cluster. INVALID. */
NODISCARD enum status delivery_take_target(const struct program *program, struct target *out,
                                           struct error *error);
