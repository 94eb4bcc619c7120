/* The client, and the administration of streams. */
#include "client/python/native/native.h"

static void close_client(void *client)
{
    weir_client_close(client);
}

const struct handle_kind client_kind = {"client", close_client};

/* It keeps the GIL, because it reads the environment, which other threads may change. */
static PyObject *client_open(PyObject *Py_UNUSED(module), PyObject *args)
{
    struct weir_options options = {0};
    struct weir_credentials key = {0};
    struct weir_client *client = NULL;
    struct weir_error error = {0};
    if (!PyArg_ParseTuple(args, "sszzz(zzz)", &options.bootstrap, &options.ca_file,
                          &options.cert_file, &options.key_file, &key.brokers, &key.access_key_id,
                          &key.secret_access_key, &key.session_token)) {
        return NULL;
    }
    enum weir_status status = key.access_key_id != NULL
                                  ? weir_client_open_as(&options, &key, &client, &error)
                                  : weir_client_open(&options, &client, &error);
    return status == WEIR_OK ? handle_new(&client_kind, client, NULL)
                             : none_or_raise(status, error.text);
}

static PyObject *set_credentials(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    struct weir_credentials key = {0};
    struct weir_error error = {0};
    struct handle *client = PyArg_ParseTuple(args, "O(ssz)", &capsule, &key.access_key_id,
                                             &key.secret_access_key, &key.session_token)
                                ? handle_acquire(capsule, &client_kind)
                                : NULL;
    if (client == NULL) {
        return NULL;
    }
    enum weir_status status = weir_client_set_credentials(client->object, &key, &error);
    handle_release(client);
    return none_or_raise(status, error.text);
}

static PyObject *create_stream(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *name;
    struct weir_create_options options = {0};
    struct weir_error error = {0};
    int allow_fewer_zones;
    struct handle *client =
        PyArg_ParseTuple(args, "OIsIIp", &capsule, &options.timeout_ms, &name, &options.shards,
                         &options.retention_hours, &allow_fewer_zones)
            ? handle_acquire(capsule, &client_kind)
            : NULL;
    if (client == NULL) {
        return NULL;
    }
    options.allow_fewer_zones = allow_fewer_zones;
    PyThreadState *thread = PyEval_SaveThread();
    enum weir_status status = weir_stream_create(client->object, name, &options, &error);
    PyEval_RestoreThread(thread);
    handle_release(client);
    return none_or_raise(status, error.text);
}

static PyObject *delete_stream(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *name;
    uint32_t timeout_ms;
    struct weir_error error = {0};
    struct handle *client = PyArg_ParseTuple(args, "OIs", &capsule, &timeout_ms, &name)
                                ? handle_acquire(capsule, &client_kind)
                                : NULL;
    if (client == NULL) {
        return NULL;
    }
    PyThreadState *thread = PyEval_SaveThread();
    enum weir_status status = weir_stream_delete(client->object, name, true, timeout_ms, &error);
    PyEval_RestoreThread(thread);
    handle_release(client);
    return none_or_raise(status, error.text);
}

static PyObject *list_streams(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    uint32_t timeout_ms;
    struct weir_stream_list *list = NULL;
    struct weir_error error = {0};
    struct handle *client = PyArg_ParseTuple(args, "OI", &capsule, &timeout_ms)
                                ? handle_acquire(capsule, &client_kind)
                                : NULL;
    if (client == NULL) {
        return NULL;
    }
    PyThreadState *thread = PyEval_SaveThread();
    enum weir_status status = weir_stream_list(client->object, timeout_ms, &list, &error);
    PyEval_RestoreThread(thread);
    handle_release(client);
    if (status != WEIR_OK) {
        return none_or_raise(status, error.text);
    }
    PyObject *names = PyList_New(0);
    for (size_t i = 0; names != NULL && i < list->count; i++) {
        append_or_clear(&names, text_new(list->streams[i].name));
    }
    weir_stream_list_free(list);
    return names;
}

static PyObject *stream_new(const struct weir_stream *stream)
{
    PyObject *shards = PyList_New(0);
    for (uint32_t i = 0; shards != NULL && i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        PyObject *commit = shard->status_known && shard->open
                               ? PyLong_FromUnsignedLongLong(shard->commit)
                               : none();
        append_or_clear(&shards,
                        Py_BuildValue("IsNsssN", shard->number, shard->state,
                                      parents_new(shard->parents, shard->parent_count),
                                      shard->leader, shard->hash_first, shard->hash_last, commit));
    }
    return Py_BuildValue("sKIN", weir_stream_state_name(stream->state),
                         (unsigned long long)stream->created_ms, stream->retention_hours, shards);
}

static PyObject *describe_stream(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *capsule;
    const char *name;
    uint32_t timeout_ms;
    int asks_leaders;
    struct weir_stream *stream = NULL;
    struct weir_error error = {0};
    struct handle *client =
        PyArg_ParseTuple(args, "OIsp", &capsule, &timeout_ms, &name, &asks_leaders)
            ? handle_acquire(capsule, &client_kind)
            : NULL;
    if (client == NULL) {
        return NULL;
    }
    PyThreadState *thread = PyEval_SaveThread();
    enum weir_status status =
        weir_stream_describe(client->object, name, asks_leaders, timeout_ms, &stream, &error);
    PyEval_RestoreThread(thread);
    handle_release(client);
    if (status != WEIR_OK) {
        return none_or_raise(status, error.text);
    }
    PyObject *result = stream_new(stream);
    weir_stream_free(stream);
    return result;
}

PyMethodDef client_functions[] = {
    {"client_open", client_open, METH_VARARGS, NULL},
    {"set_credentials", set_credentials, METH_VARARGS, NULL},
    {"create_stream", create_stream, METH_VARARGS, NULL},
    {"delete_stream", delete_stream, METH_VARARGS, NULL},
    {"list_streams", list_streams, METH_VARARGS, NULL},
    {"describe_stream", describe_stream, METH_VARARGS, NULL},
    {0},
};
