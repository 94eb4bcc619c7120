/* weir._native: libweir's public functions for the Python package, which has all of the interface
 * that users see. weir/_native.pyi gives the signatures.
 *
 * libweir's threads never take the GIL, so busy Python code delays no lease, and the interpreter may
 * exit at any time. They post events, which a Python thread fetches. Every wait releases the GIL.
 *
 * Functions need the GIL unless they say otherwise. A returned object is a new reference, and NULL
 * means that an exception is set. */
#pragma once

/* Do not use Py_RETURN_NONE or formats with '#': newer headers compile them in a way that breaks
 * older interpreters. */
#define Py_LIMITED_API 0x03090000
#include <Python.h>

#include <weir/weir.h>

#include "base/list.h"

/* ---- module.c ---- */

/* What the package has given to setup(). */
struct package {
    PyObject *make_error, *record_type, *log;
    PyObject *data_name, *key_name, *stream_name, *place_name,
        *details_name; /* attributes of a record */
};
extern struct package package;

extern PyMethodDef client_functions[], producer_functions[], reader_functions[],
    consumer_functions[], handle_functions[], event_functions[], value_functions[],
    host_functions[];

/* ---- values.c ---- */

PyObject *none(void);
/* Invalid UTF-8, as at the end of a truncated message, is replaced. */
PyObject *text_new(const char *text);
/* An exception object, or None for WEIR_OK. Without `text`, the status's own sentence. */
PyObject *error_new(enum weir_status status, const char *text);
/* Raises that exception, or returns None for WEIR_OK. */
PyObject *none_or_raise(enum weir_status status, const char *text);

/* Where a record is. Python keeps it as opaque bytes, and decodes it only on demand. */
struct place {
    struct weir_position position;
    uint32_t sub_sequence, is_aggregated;
};
PyObject *place_new(const struct place *place);
/* A converter for "O&". */
int place_parse(PyObject *bytes, void *out);

/* A tuple of up to two shard numbers. */
PyObject *parents_new(const uint32_t parents[2], uint32_t count);
/* A list of weir.Record, with copies of the data and of any details. */
PyObject *records_of_reader(const char *stream, const struct weir_records *read, size_t first,
                            size_t count);
PyObject *records_of_lease(const struct weir_lease *lease, const struct weir_delivery *delivery);
/* Appends `item`, which may be NULL, and takes its reference. On failure *list becomes NULL. */
void append_or_clear(PyObject **list, PyObject *item);

/* ---- handle.c ---- */

struct handle_kind {
    const char *name;
    void (*close)(void *object); /* called without the GIL; or NULL */
};
extern const struct handle_kind client_kind;

/* An object of libweir, inside a capsule. It is closed when its last user has gone, so that no order
 * of calls from Python's threads can reach freed memory. */
struct handle {
    const struct handle_kind *kind;
    void *object;
    struct handle *parent;
    unsigned users; /* the open capsule, calls under way, and children */
    unsigned forks; /* fork_count when it was opened */
};

/* Rises in the child of each fork. */
extern unsigned fork_count;

/* Takes `object` over, also on failure. `parent` may be NULL. */
PyObject *handle_new(const struct handle_kind *kind, void *object, struct handle *parent);
/* For handle_release(). Raises if it is closed, or belongs to the parent process. */
struct handle *handle_acquire(PyObject *capsule, const struct handle_kind *kind);
/* May release the GIL. NULL is fine. */
void handle_release(struct handle *handle);
/* Later acquisitions fail. Harmless twice. */
void handle_close(PyObject *capsule);
/* Raises the error for something that was made before a fork. */
PyObject *raise_inherited(const char *what);

/* ---- host.c ---- */

struct host {
    _Atomic size_t pending, failed; /* puts of this process */
    _Atomic bool has_exited;        /* exit() has flushed all producers, and libweir stands still */
};
extern struct host host;

/* The producer is flushed before the process ends. False: out of memory. */
bool host_watch(struct weir_producer *producer);
/* Without the GIL too. */
void host_forget(struct weir_producer *producer);
/* In the child of a fork: forgets the parent's producers. */
void host_reset(void);

/* ---- events.c ---- */

/* Becomes the call `callback(value, error)` on the thread that fetches events. */
struct event {
    struct list node;
    PyObject *callback;                           /* NULL: package.log */
    PyObject *(*take_value)(struct event *event); /* takes `result` over; NULL: None */
    struct weir_error error;
    struct handle *parent; /* released afterwards; or NULL */
    void *result;
    uint64_t numbers[2];
};

struct event *event_new(PyObject *callback, PyObject *(*take_value)(struct event *event));
void event_free(struct event *event);
/* Ends a function that has given `event` to libweir: frees it and raises, unless `status` is OK. */
PyObject *event_started(struct event *event, enum weir_status status);
/* A weir_done_fn whose context is an event; `error` may be NULL. Any thread, without the GIL. */
void event_post(const struct weir_error *error, void *context);
/* A weir_log_fn. Any thread, without the GIL. */
void event_log(enum weir_log_level level, const char *part, const char *text, void *context);
/* In the child of a fork: forgets the parent's events. */
void events_reset(void);
