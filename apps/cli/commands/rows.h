/* Expands the rows of the .def files here to initializers of struct command. */
#pragma once

#include "apps/cli/commands/options.def"
#include "lib/delivery/spec/destinations.def"
#include "lib/delivery/spec/options.def"
#include "lib/setting/stream.def"

#define SECTION(title)    {.kind = COMMAND_SECTION, .name = (title)},
#define GROUP(word, text) {.kind = COMMAND_GROUP, .name = (word), .summary = (text)},
#define COMMAND(id, typed, words, ...) \
    {.name = (typed), .arguments = (words), .run = run_##id, __VA_ARGS__},
#define OPTIONS(...) .options = ((const struct command_option[]){__VA_ARGS__, {NULL, NULL}})
