/* Applications as the commands about them see them. */
#pragma once

#include <weir/app.h>

#include "apps/cli/common/program.h"
#include "apps/status/description.h"

/* All of an application. An exit code; whatever it says, *d is to be released. */
int app_describe(struct program *program, const char *name, struct description *d);
struct probe app_probe(const struct program *program);

enum { APP_POSITION_BYTES = 64 };

/* As --from takes it, but for "shard-end". One inside an aggregated record says so after its offset. */
void app_position_text(const struct weir_app_position *at, char out[APP_POSITION_BYTES]);

/* {"application": name, what: count}. The exit code. */
int app_print_changed(const struct program *program, const char *name, const char *what,
                      uint32_t count);
