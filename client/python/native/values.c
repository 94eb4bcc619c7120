/* Errors, positions and records as Python objects. */
#include "client/python/native/native.h"

#include <string.h>

PyObject *none(void)
{
    Py_IncRef(Py_None);
    return Py_None;
}

PyObject *text_new(const char *text)
{
    return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace");
}

PyObject *error_new(enum weir_status status, const char *text)
{
    if (status == WEIR_OK) {
        return none();
    }
    return PyObject_CallFunction(
        package.make_error, "sN", weir_status_name(status),
        text_new(text != NULL && text[0] != '\0' ? text : weir_status_text(status)));
}

PyObject *none_or_raise(enum weir_status status, const char *text)
{
    PyObject *error = error_new(status, text);
    if (error == NULL || status == WEIR_OK) {
        return error;
    }
    PyErr_SetObject((PyObject *)Py_TYPE(error), error);
    Py_DecRef(error);
    return NULL;
}

void append_or_clear(PyObject **list, PyObject *item)
{
    if (item == NULL || PyList_Append(*list, item) != 0) {
        Py_DecRef(*list);
        *list = NULL;
    }
    Py_DecRef(item);
}

PyObject *parents_new(const uint32_t parents[2], uint32_t count)
{
    return Py_BuildValue(count == 0 ? "()" : count == 1 ? "(I)" : "(II)", parents[0], parents[1]);
}

/* ---- positions ---- */

PyObject *place_new(const struct place *place)
{
    return PyBytes_FromStringAndSize((const char *)place, sizeof(*place));
}

int place_parse(PyObject *bytes, void *out)
{
    if (PyBytes_Size(bytes) != sizeof(struct place)) {
        PyErr_SetString(PyExc_TypeError, "not the position of a record");
        return 0;
    }
    memcpy(out, PyBytes_AsString(bytes), sizeof(struct place));
    return 1;
}

static PyObject *place_numbers(PyObject *Py_UNUSED(module), PyObject *bytes)
{
    struct place place;
    if (!place_parse(bytes, &place)) {
        return NULL;
    }
    return Py_BuildValue("IKIK", place.position.shard, (unsigned long long)place.position.offset,
                         place.sub_sequence, (unsigned long long)place.position.arrival_ms);
}

static PyObject *sequence_number(PyObject *Py_UNUSED(module), PyObject *bytes)
{
    struct place place;
    char text[WEIR_SEQUENCE_NUMBER_BYTES];
    if (!place_parse(bytes, &place)) {
        return NULL;
    }
    weir_sequence_number(&place.position, text);
    return text_new(text);
}

static PyObject *extended_sequence_number(PyObject *Py_UNUSED(module), PyObject *bytes)
{
    struct place place;
    char text[WEIR_EXTENDED_SEQUENCE_NUMBER_BYTES];
    if (!place_parse(bytes, &place)) {
        return NULL;
    }
    weir_extended_sequence_number(&(struct weir_read_record){.position = place.position,
                                                             .aggregated = place.is_aggregated,
                                                             .sub_sequence = place.sub_sequence},
                                  text);
    return text_new(text);
}

static PyObject *make_place(PyObject *Py_UNUSED(module), PyObject *args)
{
    struct place place = {0};
    unsigned long long offset, arrival_ms;
    if (!PyArg_ParseTuple(args, "IKIK", &place.position.shard, &offset, &place.sub_sequence,
                          &arrival_ms)) {
        return NULL;
    }
    place.position.offset = offset;
    place.position.arrival_ms = arrival_ms;
    place.is_aggregated = place.sub_sequence > 0;
    return place_new(&place);
}

static PyObject *shard_of(PyObject *Py_UNUSED(module), PyObject *args)
{
    const char *text;
    struct weir_position position;
    if (!PyArg_ParseTuple(args, "s", &text)) {
        return NULL;
    }
    return weir_sequence_number_parse(text, &position) == WEIR_OK
               ? PyLong_FromUnsignedLong(position.shard)
               : none();
}

/* ---- records ---- */

/* Takes the reference to `value`, which may be NULL. */
static bool set_attribute(PyObject *object, PyObject *name, PyObject *value)
{
    bool is_set = value != NULL && PyObject_GenericSetAttr(object, name, value) == 0;
    Py_DecRef(value);
    return is_set;
}

static PyObject *bytes_or_none(const uint8_t *data, size_t size)
{
    return data != NULL ? PyBytes_FromStringAndSize((const char *)data, (Py_ssize_t)size) : none();
}

/* A tuple, of which Record.details makes a weir.Details on demand. */
static PyObject *details_new(const struct weir_record_details *details)
{
    PyObject *headers = PyList_New(0);
    struct weir_header header;
    for (size_t cursor = 0; headers != NULL && weir_next_header(details, &cursor, &header);) {
        append_or_clear(&headers, Py_BuildValue("NN",
                                                PyUnicode_DecodeUTF8((const char *)header.name,
                                                                     (Py_ssize_t)header.name_size,
                                                                     "surrogateescape"),
                                                bytes_or_none(header.value, header.value_size)));
    }
    return headers == NULL
               ? NULL
               : Py_BuildValue("NNLiLN", bytes_or_none(details->key, details->key_size), headers,
                               (long long)details->created_ms, (int)details->partition,
                               (long long)details->offset, PyBool_FromLong(details->is_tombstone));
}

static PyObject *record_new(PyObject *stream, const struct weir_read_record *from,
                            const struct weir_record_details *details)
{
    const struct place place = {from->position, from->sub_sequence, from->aggregated};
    PyObject *record = PyType_GenericAlloc((PyTypeObject *)package.record_type, 0);
    if (record != NULL && PyObject_GenericSetAttr(record, package.stream_name, stream) == 0 &&
        set_attribute(
            record, package.data_name,
            PyBytes_FromStringAndSize((const char *)from->data, (Py_ssize_t)from->data_size)) &&
        set_attribute(record, package.key_name,
                      PyUnicode_DecodeUTF8((const char *)from->key, (Py_ssize_t)from->key_size,
                                           "surrogateescape")) &&
        set_attribute(record, package.place_name, place_new(&place)) &&
        (details == NULL || set_attribute(record, package.details_name, details_new(details)))) {
        PyObject_GC_UnTrack(record); /* bytes and text make no cycles */
        return record;
    }
    Py_DecRef(record);
    return NULL;
}

PyObject *records_of_reader(const char *stream, const struct weir_records *read, size_t first,
                            size_t count)
{
    PyObject *name = text_new(stream);
    PyObject *list = name != NULL ? PyList_New(0) : NULL;
    for (size_t i = first; list != NULL && i < first + count; i++) {
        append_or_clear(&list, record_new(name, &read->records[i], weir_records_details(read, i)));
    }
    Py_DecRef(name);
    return list;
}

PyObject *records_of_lease(const struct weir_lease *lease, const struct weir_delivery *delivery)
{
    PyObject *name = text_new(weir_lease_stream(lease));
    PyObject *list = name != NULL ? PyList_New(0) : NULL;
    for (size_t i = 0; list != NULL && i < delivery->count; i++) {
        append_or_clear(&list,
                        record_new(name, &delivery->records[i], weir_lease_details(lease, i)));
    }
    Py_DecRef(name);
    return list;
}

PyMethodDef value_functions[] = {
    {"place_numbers", place_numbers, METH_O, NULL},
    {"sequence_number", sequence_number, METH_O, NULL},
    {"extended_sequence_number", extended_sequence_number, METH_O, NULL},
    {"make_place", make_place, METH_VARARGS, NULL},
    {"shard_of", shard_of, METH_VARARGS, NULL},
    {0},
};
