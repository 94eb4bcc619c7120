/* The reader of one shard. Records stay in libweir's memory until the program asks for them. */
#include "client/python/native/native.h"

#include "base/minmax.h"

static void close_reader(void *reader)
{
    weir_reader_close(reader);
}

static const struct handle_kind reader_kind = {"reader", close_reader};

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct event *event = context;
    event->result = reader;
    event_post(error, event);
}

static PyObject *take_reader(struct event *event)
{
    return event->result != NULL ? handle_new(&reader_kind, event->result, event->parent) : none();
}

static PyObject *reader_open(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *callback;
    const char *stream;
    uint32_t timeout_ms, shard;
    int from, confirm_tip, details;
    unsigned long long timestamp_ms;
    struct weir_reader_options options = {.deaggregate = true};
    struct handle *client = PyArg_ParseTuple(args, "OIsI(iKz)IppO", &capsule, &timeout_ms, &stream,
                                             &shard, &from, &timestamp_ms, &options.sequence_number,
                                             &options.read_bytes, &confirm_tip, &details, &callback)
                                ? handle_acquire(capsule, &client_kind)
                                : NULL;
    struct event *event = client != NULL ? event_new(callback, take_reader) : NULL;
    if (event == NULL) {
        handle_release(client);
        return NULL;
    }
    event->parent = client;
    options.from = (enum weir_from)from;
    options.timestamp_ms = timestamp_ms;
    options.confirm_tip = confirm_tip;
    return event_started(
        event, (details ? weir_reader_open_detailed_async : weir_reader_open_async)(
                   client->object, stream, shard, &options, timeout_ms, on_opened, event));
}

/* ---- reading ---- */

static const char records_name[] = "weir.records";

static void records_destroy(PyObject *capsule)
{
    weir_records_free(PyCapsule_GetPointer(capsule, records_name));
}

static void on_records(struct weir_records *records, const struct weir_error *error, void *context)
{
    struct event *event = context;
    event->result = records;
    event_post(error, event);
}

static PyObject *take_records(struct event *event)
{
    PyObject *capsule = event->result != NULL
                            ? PyCapsule_New(event->result, records_name, records_destroy)
                            : none();
    if (capsule == NULL) {
        weir_records_free(event->result);
    }
    return capsule;
}

static PyObject *reader_get(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule, *callback;
    uint32_t wait_ms;
    struct handle *reader = PyArg_ParseTuple(args, "OIO", &capsule, &wait_ms, &callback)
                                ? handle_acquire(capsule, &reader_kind)
                                : NULL;
    struct event *event = reader != NULL ? event_new(callback, take_records) : NULL;
    PyObject *result = event != NULL
                           ? event_started(event, weir_reader_get_async(reader->object, wait_ms,
                                                                        on_records, event))
                           : NULL;
    handle_release(reader);
    return result;
}

/* Why nothing was read, or None. */
static PyObject *obstacle_new(const struct weir_records *read)
{
    if (read->damaged) {
        return error_new(WEIR_CORRUPT,
                         "the next records are damaged on every replica that responds");
    }
    if (read->archive_error != NULL) {
        return error_new(WEIR_UNAVAILABLE, read->archive_error);
    }
    return error_new(weir_records_are_unreachable(read) ? WEIR_UNAVAILABLE : WEIR_OK,
                     "no broker responds");
}

static PyObject *unpack(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    const struct weir_records *read = PyCapsule_GetPointer(capsule, records_name);
    PyObject *children = read != NULL ? PyList_New(0) : NULL;
    for (size_t i = 0; children != NULL && i < read->child_count; i++) {
        const struct weir_child *child = &read->children[i];
        append_or_clear(&children, Py_BuildValue("IN", child->shard,
                                                 parents_new(child->parents, child->parent_count)));
    }
    PyObject *obstacle = children != NULL ? obstacle_new(read) : NULL;
    if (obstacle == NULL) {
        Py_DecRef(children);
        return NULL;
    }
    return Py_BuildValue("nKiiiNiN", (Py_ssize_t)read->count, (unsigned long long)read->next_offset,
                         read->working, read->at_tip, read->ended, children,
                         read->skipped || read->lost, obstacle);
}

static PyObject *copy_records(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *stream;
    unsigned first, most;
    const struct weir_records *read =
        PyArg_ParseTuple(args, "sOII", &stream, &capsule, &first, &most)
            ? PyCapsule_GetPointer(capsule, records_name)
            : NULL;
    if (read == NULL) {
        return NULL;
    }
    return first < read->count
               ? records_of_reader(stream, read, first, min_u64(most, read->count - first))
               : PyList_New(0);
}

PyMethodDef reader_functions[] = {
    {"reader_open", reader_open, METH_VARARGS, NULL},
    {"reader_get", reader_get, METH_VARARGS, NULL},
    {"unpack", unpack, METH_O, NULL},
    {"records", copy_records, METH_VARARGS, NULL},
    {0},
};
