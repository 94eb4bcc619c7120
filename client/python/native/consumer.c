/* The consumer and its leases. Callbacks run inside poll(), on Python's own threads. */
#include "client/python/native/native.h"

static void close_consumer(void *consumer)
{
    weir_consumer_close(consumer);
}

static const struct handle_kind consumer_kind = {"consumer", close_consumer};
static const struct handle_kind lease_kind = {"lease", NULL};

/* ---- callbacks ---- */

/* The argument of this thread's poll(). NULL while weir_consumer_close() runs the last callbacks. */
static _Thread_local PyObject *polling;

static PyObject *delivery_new(const struct weir_lease *lease, const struct weir_delivery *delivery)
{
    return Py_BuildValue("Nndiii", records_of_lease(lease, delivery),
                         (Py_ssize_t)delivery->behind_records, (double)delivery->behind_ms / 1000,
                         delivery->skipped, delivery->lost, delivery->behind_is_upper_bound);
}

static PyObject *offset_new(const struct weir_lease_start *start)
{
    return start->fresh ? none() : PyLong_FromUnsignedLongLong(start->offset);
}

/* Only a result of True counts as processed. An exception stays set, and poll() raises it. */
static enum weir_processed notify(struct weir_lease *lease, const char *event,
                                  const struct weir_delivery *delivery,
                                  const struct weir_lease_start *start)
{
    PyObject *callback = polling, *result = NULL;
    if (callback == NULL) {
        return WEIR_FAILED;
    }
    polling = NULL; /* the callback may close another consumer */
    PyGILState_STATE gil = PyGILState_Ensure();
    if (weir_lease_data(lease) == NULL) {
        weir_lease_set_data(lease, handle_new(&lease_kind, lease, NULL));
    }
    if (!PyErr_Occurred()) {
        result = PyObject_CallFunction(callback, "sOsIN", event, weir_lease_data(lease),
                                       weir_lease_stream(lease), weir_lease_shard_number(lease),
                                       delivery != NULL ? delivery_new(lease, delivery)
                                       : start != NULL  ? offset_new(start)
                                                        : none());
    }
    enum weir_processed processed = result == Py_True ? WEIR_PROCESSED : WEIR_FAILED;
    Py_DecRef(result);
    PyGILState_Release(gil);
    polling = callback;
    return processed;
}

static enum weir_processed on_initialised(struct weir_lease *lease,
                                          const struct weir_lease_start *start,
                                          void *Py_UNUSED(context))
{
    return notify(lease, "initialised", NULL, start);
}

static enum weir_processed on_records(struct weir_lease *lease,
                                      const struct weir_delivery *delivery,
                                      void *Py_UNUSED(context))
{
    return notify(lease, "records", delivery, NULL);
}

static enum weir_processed on_ended(struct weir_lease *lease, void *Py_UNUSED(context))
{
    return notify(lease, "ended", NULL, NULL);
}

static void on_shutdown(struct weir_lease *lease, enum weir_shutdown Py_UNUSED(why),
                        void *Py_UNUSED(context))
{
    (void)notify(lease, "shutdown", NULL, NULL);
}

static void on_closed(struct weir_lease *lease, void *Py_UNUSED(context))
{
    (void)notify(lease, "closed", NULL, NULL);
    PyObject *capsule = weir_lease_data(lease);
    if (capsule != NULL) {
        PyGILState_STATE gil = PyGILState_Ensure();
        handle_close(capsule);
        Py_DecRef(capsule);
        PyGILState_Release(gil);
    }
}

static const struct weir_processor processor = {.initialised = on_initialised,
                                                .records = on_records,
                                                .ended = on_ended,
                                                .shutdown = on_shutdown,
                                                .closed = on_closed};

/* ---- the worker ---- */

/* A tuple of str as an array for PyMem_Free(). The names belong to the tuple. */
static const char **names_new(PyObject *tuple)
{
    Py_ssize_t count = PyTuple_Size(tuple);
    const char **names = PyMem_Malloc((size_t)count * sizeof(*names));
    if (names == NULL) {
        (void)PyErr_NoMemory();
    }
    for (Py_ssize_t i = 0; names != NULL && i < count; i++) {
        if (!PyArg_Parse(PyTuple_GetItem(tuple, i), "s", &names[i])) {
            PyMem_Free((void *)names);
            names = NULL;
        }
    }
    return names;
}

static PyObject *consumer_open(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *streams, *result = NULL;
    uint32_t timeout_ms, gather_ms;
    int from, auto_checkpoint, details;
    unsigned long long timestamp_ms, prefetch_bytes;
    struct weir_consumer_options options = {.poll = true};
    struct handle *client =
        PyArg_ParseTuple(args, "OIsO!z(iK)KIpIIp", &capsule, &timeout_ms, &options.application,
                         &PyTuple_Type, &streams, &options.worker, &from, &timestamp_ms,
                         &prefetch_bytes, &options.records_max, &auto_checkpoint,
                         &options.checkpoint_every_ms, &gather_ms, &details)
            ? handle_acquire(capsule, &client_kind)
            : NULL;
    const char **names = client != NULL ? names_new(streams) : NULL;
    if (names != NULL) {
        struct weir_consumer *consumer = NULL;
        struct weir_error error = {0};
        options.streams = names;
        options.stream_count = (size_t)PyTuple_Size(streams);
        options.from = (enum weir_from)from;
        options.timestamp_ms = timestamp_ms;
        options.prefetch_bytes = prefetch_bytes;
        options.checkpoint_self = !auto_checkpoint;
        PyThreadState *thread = PyEval_SaveThread();
        enum weir_status status = (details ? weir_consumer_open_detailed : weir_consumer_open)(
            client->object, &options, &processor, timeout_ms, &consumer, &error);
        PyEval_RestoreThread(thread);
        if (status == WEIR_OK) {
            weir_consumer_gather(consumer, gather_ms);
        }
        result = status == WEIR_OK ? handle_new(&consumer_kind, consumer, client)
                                   : none_or_raise(status, error.text);
    }
    PyMem_Free((void *)names);
    handle_release(client);
    return result;
}

static PyObject *consumer_poll(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *callback;
    uint32_t wait_ms;
    struct weir_error error = {0};
    struct handle *consumer = PyArg_ParseTuple(args, "OIO", &capsule, &wait_ms, &callback)
                                  ? handle_acquire(capsule, &consumer_kind)
                                  : NULL;
    if (consumer == NULL) {
        return NULL;
    }
    PyThreadState *thread = PyEval_SaveThread();
    polling = callback;
    bool has_stopped = weir_consumer_poll(consumer->object, wait_ms) == WEIR_CLOSING;
    polling = NULL;
    enum weir_status why = has_stopped ? weir_consumer_wait(consumer->object, &error) : WEIR_OK;
    PyEval_RestoreThread(thread);
    handle_release(consumer);
    if (PyErr_Occurred()) {
        return NULL;
    }
    return why != WEIR_OK ? none_or_raise(why, error.text) : PyBool_FromLong(!has_stopped);
}

static PyObject *consumer_stop(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    uint32_t within_ms;
    struct handle *consumer = PyArg_ParseTuple(args, "OI", &capsule, &within_ms)
                                  ? handle_acquire(capsule, &consumer_kind)
                                  : NULL;
    if (consumer == NULL) {
        return NULL;
    }
    weir_consumer_stop(consumer->object, within_ms);
    handle_release(consumer);
    return none();
}

static PyObject *consumer_stop_at_tip(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    struct handle *consumer = handle_acquire(capsule, &consumer_kind);
    if (consumer == NULL) {
        return NULL;
    }
    weir_consumer_stop_at_tip(consumer->object);
    handle_release(consumer);
    return none();
}

static PyObject *consumer_pause(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    int pauses;
    struct handle *consumer = PyArg_ParseTuple(args, "Op", &capsule, &pauses)
                                  ? handle_acquire(capsule, &consumer_kind)
                                  : NULL;
    if (consumer == NULL) {
        return NULL;
    }
    (pauses ? weir_consumer_pause : weir_consumer_resume)(consumer->object);
    handle_release(consumer);
    return none();
}

static PyObject *consumer_dead_letters(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    struct weir_dead_letter_options options = {0};
    struct weir_error error = {0};
    struct handle *consumer =
        PyArg_ParseTuple(args, "OzzI", &capsule, &options.queue, &options.stream, &options.attempts)
            ? handle_acquire(capsule, &consumer_kind)
            : NULL;
    if (consumer == NULL) {
        return NULL;
    }
    enum weir_status status = weir_consumer_set_dead_letters(consumer->object, &options, &error);
    handle_release(consumer);
    return none_or_raise(status, error.text);
}

static PyObject *consumer_stats(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    struct weir_consumer_counters counters;
    struct weir_error trouble;
    struct weir_consumer_lag lag;
    struct handle *consumer = handle_acquire(capsule, &consumer_kind);
    if (consumer == NULL) {
        return NULL;
    }
    weir_consumer_counters(consumer->object, &counters);
    weir_consumer_trouble(consumer->object, &trouble);
    weir_consumer_get_lag(consumer->object, &lag);
    uint64_t dead_letters = weir_consumer_dead_letter_count(consumer->object);
    handle_release(consumer);
    return Py_BuildValue(
        "nnnIINndNn", (Py_ssize_t)counters.records, (Py_ssize_t)counters.checkpoints,
        (Py_ssize_t)counters.failures, counters.leases, counters.leases_lost,
        error_new(trouble.status, trouble.text), (Py_ssize_t)lag.records, (double)lag.age_ms / 1000,
        PyBool_FromLong(lag.is_upper_bound), (Py_ssize_t)dead_letters);
}

/* ---- a lease: these keep the GIL, so on_closed() cannot come between ---- */

static PyObject *lease_checkpoint(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *bytes, *callback;
    struct place place = {0};
    if (!PyArg_ParseTuple(args, "OOO", &capsule, &bytes, &callback) ||
        (bytes != Py_None && !place_parse(bytes, &place))) {
        return NULL;
    }
    const struct weir_read_record record = {.position = place.position,
                                            .aggregated = place.is_aggregated,
                                            .sub_sequence = place.sub_sequence};
    struct handle *lease = handle_acquire(capsule, &lease_kind);
    struct event *event = lease != NULL ? event_new(callback, NULL) : NULL;
    PyObject *result =
        event != NULL
            ? event_started(event, weir_lease_checkpoint_async(lease->object,
                                                               bytes != Py_None ? &record : NULL,
                                                               event_post, event))
            : NULL;
    handle_release(lease);
    return result;
}

static PyObject *lease_seek(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *after;
    struct weir_error error = {0};
    struct handle *lease = PyArg_ParseTuple(args, "Os", &capsule, &after)
                               ? handle_acquire(capsule, &lease_kind)
                               : NULL;
    if (lease == NULL) {
        return NULL;
    }
    enum weir_status status = weir_lease_seek(lease->object, after, &error);
    handle_release(lease);
    return none_or_raise(status, error.text);
}

static PyObject *lease_set_error(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *text;
    struct handle *lease =
        PyArg_ParseTuple(args, "Oy", &capsule, &text) ? handle_acquire(capsule, &lease_kind) : NULL;
    if (lease == NULL) {
        return NULL;
    }
    weir_lease_set_error(lease->object, text);
    handle_release(lease);
    return none();
}

static PyObject *lease_state(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    struct handle *lease = handle_acquire(capsule, &lease_kind);
    PyObject *state = lease != NULL ? PyLong_FromLong(weir_lease_get_state(lease->object)) : NULL;
    handle_release(lease);
    return state;
}

static PyObject *lease_pause(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    int pauses;
    struct handle *lease = PyArg_ParseTuple(args, "Op", &capsule, &pauses)
                               ? handle_acquire(capsule, &lease_kind)
                               : NULL;
    if (lease == NULL) {
        return NULL;
    }
    (pauses ? weir_lease_pause : weir_lease_resume)(lease->object);
    handle_release(lease);
    return none();
}

PyMethodDef consumer_functions[] = {
    {"consumer_open", consumer_open, METH_VARARGS, NULL},
    {"consumer_poll", consumer_poll, METH_VARARGS, NULL},
    {"consumer_stop", consumer_stop, METH_VARARGS, NULL},
    {"consumer_stop_at_tip", consumer_stop_at_tip, METH_O, NULL},
    {"consumer_pause", consumer_pause, METH_VARARGS, NULL},
    {"consumer_dead_letters", consumer_dead_letters, METH_VARARGS, NULL},
    {"consumer_stats", consumer_stats, METH_O, NULL},
    {"lease_checkpoint", lease_checkpoint, METH_VARARGS, NULL},
    {"lease_seek", lease_seek, METH_VARARGS, NULL},
    {"lease_set_error", lease_set_error, METH_VARARGS, NULL},
    {"lease_state", lease_state, METH_O, NULL},
    {"lease_pause", lease_pause, METH_VARARGS, NULL},
    {0},
};
