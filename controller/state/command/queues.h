/* Private to controller/state/command: what the commands on queues share.
 *
 *     queues.c          create, set, tag, delete
 *     queue_settings.c  defaults and validation
 *     queue_layouts.c   layouts, and the ledgers of their parts
 *     queue_tasks.c     redrive tasks
 *     queue_undo.c      deletions and purges that can be undone
 *     queue_upkeep.c    what follows from leaders' reports and from time; adoption
 *
 * A row is changed in the arena, where it may borrow from the command, and then stored. A function
 * that returns false has rejected the command, and has written nothing. */
#pragma once

#include "base/rng.h"
#include "controller/state/command/internal.h"

enum { QUEUE_KEEP_S = 3600 }; /* the default */

enum { CLIENT_CLOCK_MS = 5 * 60 * 1000 }; /* a client's "now" may be so far ahead */

struct queue_change {
    struct db *db;
    const Weir__CmdQueue *command;
    struct db_result *result;
    uint64_t now_ms;
    struct arena arena;
    struct rng rng;
};

#define QUEUE_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

#define QUEUE_REJECT(c, ...) (command_refuse((c)->result, __VA_ARGS__), false)

/* ---- queues.c ---- */

/* An empty message in the arena. Without memory these three end the process, as a command must. */
void *queue_message(struct queue_change *c, const ProtobufCMessageDescriptor *type);
char *queue_text(struct queue_change *c, const char *text);
/* `list` is the address of a message's array of pointers. */
void queue_list_insert(struct queue_change *c, void *list, size_t *count, size_t at, void *item);
void queue_list_remove(void *items, size_t *count, size_t at);
uint64_t queue_random_id(struct queue_change *c);
/* With the default settings, and without a layout. NULL: rejected. */
Weir__QueueRow *queue_new_row(struct queue_change *c, const char *name);
void queue_store(struct queue_change *c, Weir__QueueRow *row);
void queue_event(struct queue_change *c, const Weir__QueueRow *row, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* For each layout or place when the settings name another key: conditions on the former alias go on
 * applying to its messages. */
void queue_keep_key_name(struct queue_change *c, char **key_name, const char *former);

/* When the upgrade from release 1.0 ends: see proto/schema/queue_unread.h. */
void queues_mark_unread(struct db *db);
/* Stores a row that has parts from the brokers, and marks it in that way: 1.0 may have written them. */
void queue_store_restored(struct queue_change *c, Weir__QueueRow *row);

/* For good. The row has to be stored afterwards. */
void queue_delete(struct queue_change *c, Weir__QueueRow *row);

struct queue_tags {
    Weir__Tag **tags;
    size_t n_tags;
    char **untag;
    size_t n_untag;
    const char *owner; /* the name of a queue or topic that must not leave its team; or NULL */
};
bool queue_change_tags(struct queue_change *c, Weir__Tag ***tags, size_t *count,
                       const struct queue_tags *in);
/* Returns the key's place. Sets *out_value if it was there. */
size_t queue_tag_remove(Weir__Tag **tags, size_t *count, const char *key, const char **out_value);

/* ---- queue_settings.c ---- */

void queue_settings_default(struct queue_change *c, Weir__QueueRow *row);
/* These three are about the settings that the command gives. */
bool queue_settings_set(struct queue_change *c, Weir__QueueRow *row);
bool queue_settings_match(struct queue_change *c, const Weir__QueueRow *row);
void queue_settings_event(struct queue_change *c, const Weir__QueueRow *row);

/* ---- queue_layouts.c ---- */

static inline Weir__QueueLayout *queue_newest(const Weir__QueueRow *row)
{
    return row->layouts[row->n_layouts - 1];
}
/* Closes the newest layout and adds one: `parts` in ledgers of their own, or for 0 one in a shared
 * ledger. It writes, so it has to be the last step that can fail. */
bool queue_layout_add(struct queue_change *c, Weir__QueueRow *row, uint32_t parts);
/* The same, if the newest layout does not fit the settings. */
bool queue_layout_fit(struct queue_change *c, Weir__QueueRow *row, bool has_new_key);
void queue_layout_drop(struct queue_change *c, Weir__QueueRow *row, size_t index);
/* The part leaves its layout. Its ledger stays, also a dedicated one. */
void queue_part_retire(struct queue_change *c, Weir__QueueRow *row, Weir__QueuePart *part);
/* When it can be dropped; 0: not as it is. */
uint64_t queue_layout_due_ms(const Weir__QueueRow *row, size_t index);
void queue_layout_event(struct queue_change *c, const Weir__QueueRow *row);
/* Counts it in its ledger. */
void queue_part_add(struct queue_change *c, Weir__QueueLayout *layout, struct db_ledger *ledger,
                    uint64_t id);
void queue_ledger_delete(struct queue_change *c, uint32_t stream);
/* The queue goes on without the messages of this part, or of its whole layout if their key is
 * destroyed. The row has to be stored afterwards, also after a rejection. */
bool queue_part_give_up(struct queue_change *c, Weir__QueueRow *row, size_t layout_index,
                        size_t index, const struct db_ledger *lost);

/* ---- queue_tasks.c ---- */

bool queue_task_start(struct queue_change *c, Weir__QueueRow *row);
bool queue_task_cancel(struct queue_change *c, Weir__QueueRow *row);
/* Whether the row has changed. */
bool queue_task_report(Weir__QueueRow *row, const Weir__QueueLoads__Part *report);

/* ---- queue_undo.c: the row has to be stored afterwards ---- */

/* False: that could not be undone, and nothing has changed. */
bool queue_delete_for_now(struct queue_change *c, Weir__QueueRow *row);
bool queue_purge(struct queue_change *c, Weir__QueueRow *row);
/* Gives up the undos whose time has ended, and those of purges that have left nothing. UINT64_MAX: all. */
void queue_undos_expire(struct queue_change *c, Weir__QueueRow *row, uint64_t now_ms);
/* Whether an undo needs the ledger. */
bool queue_undos_need(struct queue_change *c, uint32_t ledger);
/* CmdQueue.undo. It stores the row. */
void queue_undo(struct queue_change *c);

/* ---- queue_upkeep.c ---- */

void queue_add_label(struct queue_change *c, Weir__QueueRow *row, uint64_t part, const char *label);
void queue_upkeep(struct queue_change *c);
void queue_adopt(struct queue_change *c, Weir__QueueResult *out);
/* After a step whose rejection is not the command's. */
void queue_forget_rejection(struct queue_change *c);

/* ---- topics.c ---- */

void topic_command(struct queue_change *c);
