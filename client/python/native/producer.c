/* The producer. An acknowledgement costs Python nothing unless somebody waits for it. */
#include "client/python/native/native.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

static void close_producer(void *producer)
{
    host_forget(producer);
    weir_producer_close(producer);
}

static const struct handle_kind producer_kind = {"producer", close_producer};

static PyObject *producer_open(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *stream;
    uint32_t timeout_ms;
    unsigned long long buffer_bytes;
    int compression, aggregate;
    /* Python does the waiting, where a signal or a cancellation can end it. */
    struct weir_producer_options options = {.when_full = WEIR_WHEN_FULL_FAIL};
    struct weir_producer *producer = NULL;
    struct weir_error error = {0};
    struct handle *client =
        PyArg_ParseTuple(args, "OIsIKIIip", &capsule, &timeout_ms, &stream,
                         &options.delivery_timeout_ms, &buffer_bytes, &options.batch_bytes,
                         &options.gather_ms, &compression, &aggregate)
            ? handle_acquire(capsule, &client_kind)
            : NULL;
    if (client == NULL) {
        return NULL;
    }
    options.buffer_bytes = buffer_bytes;
    options.compression = (enum weir_compression)compression;
    options.aggregate = aggregate;
    PyThreadState *thread = PyEval_SaveThread();
    enum weir_status status =
        weir_producer_open(client->object, stream, &options, timeout_ms, &producer, &error);
    PyEval_RestoreThread(thread);
    if (status == WEIR_OK && !host_watch(producer)) {
        weir_producer_close(producer);
        status = WEIR_NO_MEMORY;
    }
    PyObject *result = status == WEIR_OK ? handle_new(&producer_kind, producer, client)
                                         : none_or_raise(status, error.text);
    handle_release(client);
    return result;
}

/* ---- one record ---- */

enum { PUT_DONE = 1, PUT_WATCHED = 2 };

/* Shared by a capsule and libweir's thread. A flag publishes the fields that name it. */
struct put {
    atomic_uint owners, flags;
    unsigned forks;
    enum weir_status status; /* PUT_DONE */
    char *text;              /* PUT_DONE; may be NULL */
    struct place place;      /* PUT_DONE */
    struct event *event;     /* PUT_WATCHED, until PUT_DONE. Its result is a list of watchers */
};

static const char put_name[] = "weir.put";

static void put_release(struct put *put)
{
    if (atomic_fetch_sub(&put->owners, 1) == 1) {
        free(put->text);
        free(put);
    }
}

static void put_destroy(PyObject *capsule)
{
    put_release(PyCapsule_GetPointer(capsule, put_name));
}

static void on_ack(const struct weir_ack *ack, void *context)
{
    struct put *put = context;
    put->status = ack->status;
    put->text = ack->status != WEIR_OK && ack->text != NULL ? strdup(ack->text) : NULL;
    put->place = (struct place){ack->position, ack->sub_sequence, ack->aggregated};
    if (atomic_fetch_or(&put->flags, PUT_DONE) & PUT_WATCHED) {
        event_post(NULL, put->event);
    }
    host.failed += ack->status != WEIR_OK;
    host.pending--;
    put_release(put);
}

/* The capsule of the put; None if the buffer is full. */
static PyObject *start_put(struct weir_producer *producer, struct weir_record *record)
{
    struct put *put = malloc(sizeof(*put));
    PyObject *capsule = put != NULL ? PyCapsule_New(put, put_name, put_destroy) : NULL;
    if (capsule == NULL) {
        free(put);
        return PyErr_NoMemory();
    }
    *put = (struct put){.owners = 2, .forks = fork_count};
    record->context = put;
    host.pending++;
    enum weir_status status = weir_put(producer, record, on_ack);
    if (status == WEIR_OK) {
        return capsule;
    }
    host.pending--;
    put_release(put);
    Py_DecRef(capsule);
    const char *text = host.has_exited ? "the process is exiting"
                       : status == WEIR_INVALID
                           ? "a key must not be empty, and a hash key must be in range(2**128)"
                       : status == WEIR_TOO_LARGE
                           ? "a key has at most 1,024 bytes, and key and data together 10 MiB"
                       : status == WEIR_NOT_FOUND
                           ? "the stream was deleted, or access to it was lost"
                           : NULL;
    return status == WEIR_BUSY ? none() : none_or_raise(status, text);
}

/* Text becomes UTF-8, and any other buffer is copied. */
static PyObject *bytes_from(PyObject *value, const char *what)
{
    if (PyBytes_Check(value)) {
        Py_IncRef(value);
        return value;
    }
    if (PyUnicode_Check(value)) {
        return PyUnicode_AsEncodedString(value, NULL, "surrogateescape");
    }
    PyObject *view = PyMemoryView_FromObject(value);
    PyObject *bytes = view != NULL ? PyBytes_FromObject(view) : NULL;
    Py_DecRef(view);
    if (bytes == NULL && PyErr_ExceptionMatches(PyExc_TypeError)) {
        return PyErr_Format(PyExc_TypeError, "%s must be str or bytes-like, not %R", what,
                            Py_TYPE(value));
    }
    return bytes;
}

static PyObject *put_record(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *given_data, *given_key, *result = NULL;
    struct weir_record record = {0};
    if (!PyArg_ParseTuple(args, "OOOz", &capsule, &given_data, &given_key,
                          &record.explicit_hash_key)) {
        return NULL;
    }
    PyObject *data = bytes_from(given_data, "data");
    PyObject *key = data != NULL ? bytes_from(given_key, "key") : NULL;
    struct handle *producer = key != NULL ? handle_acquire(capsule, &producer_kind) : NULL;
    if (producer != NULL) {
        record.data = PyBytes_AsString(data);
        record.data_size = (size_t)PyBytes_Size(data);
        record.key = PyBytes_AsString(key);
        record.key_size = (size_t)PyBytes_Size(key);
        result = start_put(producer->object, &record);
    }
    handle_release(producer);
    Py_DecRef(data);
    Py_DecRef(key);
    return result;
}

static PyObject *put_outcome(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    struct put *put = PyCapsule_GetPointer(capsule, put_name);
    if (put == NULL) {
        return NULL;
    }
    if (!(atomic_load(&put->flags) & PUT_DONE)) {
        return put->forks == fork_count ? none() : raise_inherited("future");
    }
    return put->status == WEIR_OK ? place_new(&put->place) : error_new(put->status, put->text);
}

static PyObject *take_watchers(struct event *event)
{
    return event->result;
}

static PyObject *put_watch(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *callback, *future, *watcher;
    struct put *put = PyArg_ParseTuple(args, "OOOO", &capsule, &callback, &future, &watcher)
                          ? PyCapsule_GetPointer(capsule, put_name)
                          : NULL;
    if (put == NULL) {
        return NULL;
    }
    if (put->forks != fork_count) {
        return raise_inherited("future");
    }
    /* Making a list may let other threads run, so it comes before the flags are read. */
    PyObject *watchers = Py_BuildValue("[OO]", future, watcher);
    struct event *event = watchers != NULL ? event_new(callback, take_watchers) : NULL;
    unsigned flags = atomic_load(&put->flags);
    if (event != NULL && flags == 0) {
        event->result = watchers;
        put->event = event;
        flags = atomic_fetch_or(&put->flags, PUT_WATCHED);
        if (flags == 0) {
            return PyBool_FromLong(true);
        }
    }
    bool is_added =
        event != NULL && flags == PUT_WATCHED && PyList_Append(put->event->result, watcher) == 0;
    Py_DecRef(watchers);
    event_free(event);
    return PyErr_Occurred() ? NULL : PyBool_FromLong(is_added);
}

/* ---- all records ---- */

static void on_flushed(const struct weir_flush_result *result, const struct weir_error *error,
                       void *context)
{
    struct event *event = context;
    event->numbers[0] = result->failed;
    event->numbers[1] = result->pending;
    event_post(error, event);
}

static PyObject *take_counts(struct event *event)
{
    return Py_BuildValue("nn", (Py_ssize_t)event->numbers[0], (Py_ssize_t)event->numbers[1]);
}

static PyObject *flush(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *callback;
    uint32_t timeout_ms;
    struct handle *producer = PyArg_ParseTuple(args, "OIO", &capsule, &timeout_ms, &callback)
                                  ? handle_acquire(capsule, &producer_kind)
                                  : NULL;
    struct event *event = producer != NULL ? event_new(callback, take_counts) : NULL;
    PyObject *result = NULL;
    if (event != NULL && host.has_exited) {
        event_post(NULL, event);
        result = none();
    } else if (event != NULL) {
        result = event_started(event, weir_producer_flush_within_async(producer->object, timeout_ms,
                                                                       on_flushed, event));
    }
    handle_release(producer);
    return result;
}

static PyObject *producer_stats(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    struct weir_producer_stats stats;
    struct handle *producer = handle_acquire(capsule, &producer_kind);
    if (producer == NULL) {
        return NULL;
    }
    weir_producer_stats(producer->object, &stats);
    handle_release(producer);
    return Py_BuildValue("nnnnndd", (Py_ssize_t)stats.records_acked,
                         (Py_ssize_t)stats.records_failed, (Py_ssize_t)stats.records_pending,
                         (Py_ssize_t)stats.bytes_sent, (Py_ssize_t)stats.batches_resent,
                         weir_latency_ms(&stats, 0.5) / 1000, weir_latency_ms(&stats, 0.99) / 1000);
}

PyMethodDef producer_functions[] = {
    {"producer_open", producer_open, METH_VARARGS, NULL},
    {"put", put_record, METH_VARARGS, NULL},
    {"put_outcome", put_outcome, METH_O, NULL},
    {"put_watch", put_watch, METH_VARARGS, NULL},
    {"flush", flush, METH_VARARGS, NULL},
    {"producer_stats", producer_stats, METH_O, NULL},
    {0},
};
