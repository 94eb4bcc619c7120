/* What all commands of weir and weirctl share: options, the connection, exit codes, errors. */
#pragma once

#include <weir/weir.h>

#include "apps/cli/common/args.h"
#include "apps/cli/common/command.h"
#include "apps/cli/common/table.h"
#include "base/json.h"

enum exit_code {
    EXIT_CODE_OK = 0,
    EXIT_CODE_FAILED = 1,
    EXIT_CODE_USAGE = 2,
    EXIT_CODE_NOT_FOUND = 3,
    EXIT_CODE_UNAVAILABLE = 4,
    EXIT_CODE_EXISTS = 5,
    EXIT_CODE_DENIED = 6,
    EXIT_CODE_DIFFERS = 7, /* of plan */
};

/* What `apply` gives a command in place of a file, or of a variable if the name begins with $. */
struct program_text {
    const char *name, *text;
};

/* The command line of either program. */
struct program {
    const char *name;
    struct args args;
    struct weir_options connection;
    const char *profile;
    uint32_t timeout_ms;
    uint64_t until_ms; /* --timeout was given: all of the command ends then (program_left_ms()) */
    struct weir_client *client;
    const struct program_text *texts; /* ends with a NULL name; or NULL */
    /* Options. Those without a field here are read with args_given(). */
    char *const *rest; /* the program to run, after "--"; or NULL */
    const char *worker, *records_max, *answer_within;
    bool push;
    bool force;                        /* of app delete */
    bool accept_loss, insist;          /* of shard force-recover */
    const char *survivor;              /* ditto */
    const char *stream;                /* of app reset, which takes --shard, too */
    const char *interval, *out;        /* of top; of debug bundle */
    const char *memory, *disk, *query; /* of sql */
    bool until_now;                    /* ditto */
    bool once;
    bool want_help, want_version, json, follow, aggregate, deaggregate, key_random,
        allow_fewer_zones, all, no_wait, quiet;
    const char *app, *policy;     /* of iam allow; of key create */
    const char *endpoint;         /* of iam explain */
    bool no_policy, export_lines; /* of key create */
    const char *timeout, *give_up, *shards, *key, *key_field, *delimiter, *ack_log, *from,
        *from_what, *to, *to_what, *until, *until_what, *match, *format, *shard, *count, *key_name,
        *at, *alias, *description, *days, *compression, *gather, *aggregate_bytes, *producers,
        *consumers, *record_bytes, *rate, *duration, *keys;
    struct program_delivery {
        const char *columns, *table;
        const char *region, *authority, *user; /* of a target */
        bool path_style;
    } delivery;
};

/* Declares run_NAME() for each row of the command table. */
#define SECTION(title)
#define GROUP(word, summary)
#define COMMAND(id, ...) int run_##id(struct program *program, const char *const *words);
#include "apps/cli/commands/all.def"
#undef SECTION
#undef GROUP
#undef COMMAND

extern const struct command_set commands_of_weir, commands_of_weirctl;

/* Parses, connects and runs. Returns the exit code. */
int program_main(const struct command_set *set, int argc, char **argv);

/* Its first step: fills `program` from the command line, which it borrows. INVALID. */
NODISCARD enum status program_parse(struct program *program, const struct command_set *set,
                                    int argc, char **argv, struct error *error);

/* One more connection. What the command line does not say comes from the environment, which
 * the first call completes from the profile. That call must precede other threads. */
WEIR_NODISCARD enum weir_status program_connect(const struct program *program,
                                                struct weir_client **out, struct weir_error *error);

/* One of program->texts; or NULL. */
const char *program_text(const struct program *program, const char *name);
/* As getenv(), but a command with texts does not see the real environment. */
const char *program_variable(const struct program *program, const char *name);

/* The settings of the `weir dev` on the default port, if one runs. Main thread only. */
bool program_find_dev(struct weir_options *out);

/* What a command may wait for its next step: of --timeout what is left, 0 when it is over; without
 * it, the default each time. */
uint32_t program_left_ms(const struct program *program);

/* Prints "weir: TEXT" to standard error; returns the exit code for `status`. */
int program_fail(const struct program *program, enum weir_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int program_error(const struct program *program, const struct weir_error *error);

/* Whether a person is asked before a destructive step: the command was typed on a terminal, without
 * --yes and --json. A script's commands do not ask, even if the script runs on a terminal. */
bool program_asks(const struct program *program);
/* Asks if so. False: the answer was not yes, which it has reported; exit with EXIT_CODE_FAILED. A
 * question that is always the same belongs into the command's row. */
bool program_confirm(struct program *program, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* A line on standard error that the next one, a failure or program_progress_end() takes away again.
 * One thread at a time. */
void program_progress(const char *format, ...) __attribute__((format(printf, 1, 2)));
void program_progress_end(void);

/* Whoever reads our output has all it wanted: "weirctl shard list big | head". */
bool program_reader_is_gone(void);

/* Prints what was written, with a line end; releases it. The exit code. */
int program_print_json(const struct program *program, struct json *json);
int program_print_table(const struct program *program, struct table *table);
/* The first with --json, else the second; releases both. */
int program_print_either(const struct program *program, struct json *json, struct table *table);
/* A result that is text, with a line end if it has none; with --json, the member `name` of an object. */
int program_print_text(const struct program *program, const char *name, struct bytes text);

struct program_total {
    const char *name;
    uint64_t value;
};

/* With --json prints them as one object, otherwise nothing. The list ends with a NULL name. */
int program_print_totals(const struct program *program, const struct program_total *totals);

/* A stream was changed: tells programs so (--json), people are told of failures only. `settled`: it
 * was waited for. */
int program_changed(const struct program *program, const char *stream, bool settled);

/* How records travel: --compression, --aggregate, --aggregate-bytes, --gather. INVALID with a
 * sentence. */
NODISCARD enum status take_encoding(const struct program *program,
                                    struct weir_producer_options *out, struct error *error);
