/* A set-up: the resources that a file wants, and those that the cluster has
 * (docs/using/setup-files.md). Main thread only.
 *
 * A resource is a list of entries, whose keys are the options of its kind's commands. The file's
 * values and the cluster's get the same spelling, so comparing them is comparing texts:
 *
 *     file       visibility: 120     ->  check()  ->  visibility = "2m"
 *     cluster    visibility_s = 30   ->  show()   ->  visibility = "30s", the default
 *     change()   adds the step       queue update jobs --visibility=2m
 *
 * Everything lives in the set-up's arena. Without memory, the program ends. */
#pragma once

#include <weir/definitions.h>

#include "apps/cli/common/program.h"
#include "apps/cli/setup/kinds.def"
#include "base/arena.h"

enum setup_kind_id {
    SETUP_NONE,
#define X(NAME, name) SETUP_##NAME,
    SETUP_KINDS(X)
#undef X
        SETUP_KIND_END
};

enum setup_shape {
    SHAPE_TEXT,
    SHAPE_FLAG,   /* "true", or absent */
    SHAPE_SWITCH, /* "on" or "off" */
    SHAPE_JSON,   /* compact */
    SHAPE_SECRET, /* the value is a reference, "env:NAME" or "file:PATH", which is read when needed */
    SHAPE_CONTENT, /* a text of many lines, which a plan does not print */
    SHAPE_LIST,    /* this and the next ones have an entry for each member */
    SHAPE_MAP,
    SHAPE_JSON_MAP,
    SHAPE_CONTENT_MAP,
    SHAPE_HIDDEN, /* an option of the command that is no key */
};

/* A secret's value begins with this if it is no reference, but the password from a URL that was one. */
#define SETUP_RESOLVED "text:"

enum setup_use {
    USE_ALWAYS,      /* a file without the key wants its default */
    USE_IF_GIVEN,    /* a file without the key leaves it as it is */
    USE_AT_CREATION, /* it is never compared */
};

struct setup_key {
    const char *name;
    enum setup_shape shape;
    enum setup_use use;
    enum setup_kind_id refers; /* its value or members name such resources, which must exist */
    bool is_option;            /* of the kind's command; setup_key_find() sets it */
};

struct setup_entry {
    const char *key;
    const char *member; /* an item of a list, or a key of a map; else "" */
    const char *value;  /* "" in a list. NULL: the entry is absent after all */
    bool is_default;
    const char *reference; /* "env:NAME" or "file:PATH": the file has this in place of the value */
    unsigned line;
    struct setup_entry *next;
};

struct setup_change {
    const char *key, *member, *before, *after; /* NULL: absent */
    struct setup_change *next;
};

/* A command, or a call for which there is none. */
struct setup_step {
    const char *command; /* "queue update"; or NULL */
    int (*call)(struct program *program, const struct setup_step *step);
    const char **words; /* the arguments, and a NULL */
    const char **options;
    size_t word_count, option_count;
    struct program_text *texts; /* NULL: the command reads the real environment and files */
    size_t text_count;
    struct setup_step *next;
};

struct setup_resource {
    enum setup_kind_id kind;
    const char *name;   /* "" if the kind is single */
    const char *parent; /* the name of its topic or stream; else "" */
    unsigned line;      /* 0: it is the cluster's */
    struct setup_entry *entries;
    const void *row;              /* the cluster's: what list() has for show() */
    bool is_shown, is_kept;       /* the same. Kept: it is never deleted */
    bool is_planned, has_mistake; /* the file's */
    struct setup_resource *found; /* the file's: the cluster's of that name, or NULL */
    struct setup_change *changes;
    struct setup_step *steps;
    const char *loss, *note; /* what its steps would lose; what else a plan says. Or NULL */
    struct setup_resource *next_planned;
};

struct setup_list {
    struct setup_resource **all; /* by parent and name, once the list is complete */
    size_t count, capacity;
    bool is_present; /* the file has the section; the cluster has been asked */
    struct weir_error error;
};

struct setup {
    struct program *program;
    struct arena arena;
    const char *path;   /* of the file; NULL in an export */
    const char *prefix; /* of all names; "": also the operator's kinds count */
    bool prunes, updates_secrets, is_applied;
    struct setup_list wanted[SETUP_KIND_END], found[SETUP_KIND_END];
    struct setup_resource *planned, **last_planned; /* those with steps, in their order */
    unsigned mistakes;
    int failure;                        /* the exit code of the first call that has failed */
    const void *shared[SETUP_KIND_END]; /* what a kind has read, for itself and others */
};

struct setup_kind {
    const char *section, *noun;
    const char *create, *update, *remove; /* commands, or NULL. The options of the first are keys */
    const char *deletion_loses;           /* "its records"; or NULL */
    const struct setup_key *keys;         /* further ones, and exceptions; ends with a NULL name */
    enum setup_kind_id parent;            /* in the file, its section is a key of those */
    bool is_single;                       /* its section has keys in place of names */
    bool is_operators;                    /* it is outside every prefix */
    /* Calls setup_add_found() for each resource, or for a kind with parents, for each of `parent`. */
    enum weir_status (*list)(struct setup *setup, const struct setup_resource *parent,
                             struct weir_error *error);
    /* The others may be NULL. This one makes the entries of one of the cluster's resources. */
    void (*show)(struct setup *setup, struct setup_resource *found);
    /* Checks the name of one of the file's, and spells it as list() does. */
    void (*check_name)(struct setup *setup, struct setup_resource *wanted);
    /* Reports the mistakes of one of the file's, and spells its values as show() does. */
    void (*check)(struct setup *setup, struct setup_resource *wanted);
    /* Adds the steps for one that is new or has changes. NULL: setup_add_command(). */
    void (*change)(struct setup *setup, struct setup_resource *wanted);
    /* Adds the steps that delete one. NULL: the command `remove`, or without that, it stays. */
    void (*drop)(struct setup *setup, struct setup_resource *found);
};

#define X(NAME, name) extern const struct setup_kind setup_##name;
SETUP_KINDS(X)
#undef X
extern const struct setup_kind *const setup_kinds[SETUP_KIND_END];

/* NOLINTBEGIN(bugprone-macro-parentheses): `one` is declared */
#define SETUP_EACH(type, one, first) for (type *one = (first); one != NULL; one = one->next)
/* NOLINTEND(bugprone-macro-parentheses) */

/* ---- resource.c ---- */

void *setup_take(struct setup *setup, size_t size);
const char *setup_text(struct setup *setup, struct bytes text);
const char *setup_format(struct setup *setup, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Exact, in the largest unit that allows it. */
const char *setup_duration(struct setup *setup, uint64_t ms);
const char *setup_size(struct setup *setup, uint64_t bytes);
/* Without blanks. NULL: it is no JSON, and *why, which may be NULL, says so. */
const char *setup_json(struct setup *setup, struct bytes text, struct error *why);
void setup_release(struct setup *setup);

/* False: the kind has no such key. */
bool setup_key_find(enum setup_kind_id kind, const char *name, struct setup_key *out);
const struct command *setup_command(const char *name);

struct setup_resource *setup_add(struct setup *setup, struct setup_list *list,
                                 struct setup_resource resource);
struct setup_resource *setup_add_found(struct setup *setup, enum setup_kind_id kind,
                                       const char *name, const void *row);
void setup_sort(struct setup_list *list);
struct setup_resource *setup_find(const struct setup_list *list, const char *parent,
                                  const char *name);
/* The cluster's resources of a kind without parents, which are listed once. See its `error`. */
const struct setup_list *setup_found(struct setup *setup, enum setup_kind_id kind);
/* Those of the kind that the prefix covers, with parents among `parents` only. NULL: a call has failed. */
const struct setup_list *setup_load(struct setup *setup, enum setup_kind_id id,
                                    const struct setup_list *parents);
bool setup_covers(const struct setup *setup, const struct setup_resource *resource);
void setup_show(struct setup *setup, struct setup_resource *found);
/* For list(): the definitions of a kind that `is_own` accepts; it may be NULL. Each is its own row. */
enum weir_status setup_list_definitions(struct setup *setup, enum setup_kind_id kind,
                                        const char *stored_kind,
                                        bool (*is_own)(struct setup *setup,
                                                       const struct weir_definition *row),
                                        struct weir_error *error);

/* NULL: it is absent, or `resource` is NULL. */
const char *setup_get(const struct setup_resource *resource, const char *key);
struct setup_entry *setup_entry(const struct setup_resource *resource, const char *key,
                                const char *member);
/* These replace an entry, which keeps its line. They copy the value, which may be NULL. */
struct setup_entry *setup_put_member(struct setup *setup, struct setup_resource *resource,
                                     const char *key, const char *member, const char *value);
/* An export leaves it out if it equals `fallback`, which may be NULL. */
void setup_put(struct setup *setup, struct setup_resource *resource, const char *key,
               const char *value, const char *fallback);
/* The first change of this key; or NULL. */
const struct setup_change *setup_changed(const struct setup_resource *wanted, const char *key);

/* "env:WEIR_TARGET_MY_LAKE_SECRET", for what an export must not have. */
const char *setup_reference(struct setup *setup, const struct setup_resource *found,
                            const char *key);
/* For check_name(): letters, digits, '_', '.' and '-'; a queue may have a '/'. */
void setup_check_name(struct setup *setup, struct setup_resource *wanted);

/* Adds to what the resource's steps would lose. */
void setup_lose(struct setup *setup, struct setup_resource *wanted, const char *what);
/* "stream orders" */
const char *setup_label(struct setup *setup, const struct setup_resource *resource);
/* Prints it with the line of `key`; if that is NULL, with that of the first --option in the text. */
void setup_mistake(struct setup *setup, struct setup_resource *wanted, const char *key,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Prints the error of a call that was about `resource`. */
void setup_fail(struct setup *setup, const struct setup_resource *resource,
                const struct weir_error *error);

/* ---- plan.c ---- */

/* A mistake at `key`, unless the file has that resource, or the cluster has it and keeps it. */
void setup_require(struct setup *setup, struct setup_resource *wanted, const char *key,
                   enum setup_kind_id id, const char *name);

/* ---- file.c ---- */

/* Fills setup->wanted, and reports mistakes. Returns the exit code if the file cannot be parsed. */
int setup_read(struct setup *setup);
/* A path in the file is relative to the file. */
const char *setup_path(struct setup *setup, const char *path);
/* The text of a file that `key` names. NULL: a mistake was reported. */
const char *setup_read_file(struct setup *setup, struct setup_resource *wanted, const char *key,
                            const char *path);
/* NULL: the resource has no such key, or a mistake was reported. A plan only notes a missing one. */
const char *setup_secret(struct setup *setup, struct setup_resource *wanted, const char *key);

/* ---- step.c ---- */

/* Adds a step to the resource. Its arguments end with NULL. */
struct setup_step *setup_step(struct setup *setup, struct setup_resource *resource,
                              const char *command, ...) __attribute__((sentinel));
void setup_word(struct setup *setup, struct setup_step *step, const char *word);
/* `value` is NULL for a flag. */
void setup_option(struct setup *setup, struct setup_step *step, const char *key, const char *value);
/* Gives the command this in place of a file, or of a variable if `name` begins with $. */
void setup_give(struct setup *setup, struct setup_step *step, const char *name, const char *text);
/* Adds as options the entries that are no defaults; or only the changes, and --unset for those that
 * are absent now. */
void setup_add_options(struct setup *setup, struct setup_step *step,
                       const struct setup_resource *wanted, bool only_changes);
/* The kind's command that creates the resource, or that updates it. NULL: no option has changed. */
struct setup_step *setup_add_command(struct setup *setup, struct setup_resource *wanted);

/* The command line of a step, as its command gets it: its messages begin with the place in the file.
 * False: a mistake was reported. */
bool setup_parse(struct setup *setup, struct setup_resource *resource,
                 const struct setup_step *step, struct program *out);
/* The same for the command that would create the resource. `step` has its texts, and gets the rest. */
bool setup_parse_creation(struct setup *setup, struct setup_resource *wanted,
                          struct setup_step *step, struct program *out);
/* Returns the exit code. */
int setup_run(struct setup *setup, struct setup_resource *resource, const struct setup_step *step);
