/* Applications as the commands about them see them. */
#pragma once

#include <weir/app.h>

#include "apps/cli/common/program.h"
#include "apps/cli/stream/reset_plan.h"

/* All of an application. An exit code; whatever it says, *d is to be released. */
int app_describe(struct program *program, const char *name, struct description *d);
struct probe app_probe(const struct program *program);

enum { APP_POSITION_BYTES = 64 };

/* As --from takes it, but for "shard-end". One inside an aggregated record says so after its offset. */
void app_position_text(const struct weir_app_position *at, char out[APP_POSITION_BYTES]);

/* {"application": name, what: count}. The exit code. */
int app_print_changed(const struct program *program, const char *name, const char *what,
                      uint32_t count);

/* ---- app_reset.c; an int is an exit code ---- */

/* *out points to `room` if --shard is given, and is NULL otherwise. */
int app_take_shard(const struct program *program, uint32_t *room, const uint32_t **out);
/* --from of a reset; of an undo, where it may be absent. */
int app_take_place(const struct program *program, struct read_place *out);
int app_take_since(const struct program *program, struct read_place *out);

enum { APP_EFFECT_BYTES = 160 };

void app_write_effect(const struct reset_plan *plan, char out[APP_EFFECT_BYTES]);
int app_print_plan(const struct program *program, const char *name, const struct reset_plan *plan);

/* ---- groups.c ---- */

/* Calls `run` if words[0] means a Kafka group: with --kafka, or if only a group has that name. False:
 * the command is about an application, and has not ended. */
bool group_takes_command(struct program *program, const char *const *words,
                         int (*run)(struct program *program, const char *const *words),
                         int *out_code);
int app_group_reset(struct program *program, const char *const *words);
int app_group_skip(struct program *program, const char *const *words);
int app_group_remove_stream(struct program *program, const char *const *words);
int app_group_undo(struct program *program, const char *const *words);
int app_group_delete(struct program *program, const char *const *words);
