/* The lifetime of libweir's objects. The GIL guards the counts. */
#include "client/python/native/native.h"

#include <stdio.h>
#include <stdlib.h>

unsigned fork_count;

static const char capsule_name[] = "weir.handle";
static struct handle closed; /* what a closed capsule points to */

/* What a child has inherited stays open, and so does what is left when the interpreter exits. */
static void close_object(const struct handle *handle)
{
    if (handle->kind->close != NULL && handle->forks == fork_count && Py_IsInitialized()) {
        PyThreadState *thread = PyEval_SaveThread();
        handle->kind->close(handle->object);
        PyEval_RestoreThread(thread);
    }
}

void handle_release(struct handle *handle)
{
    while (handle != NULL && --handle->users == 0) {
        struct handle *parent = handle->parent;
        close_object(handle);
        free(handle);
        handle = parent;
    }
}

void handle_close(PyObject *capsule)
{
    struct handle *handle = PyCapsule_GetPointer(capsule, capsule_name);
    if (handle != NULL && handle != &closed && PyCapsule_SetPointer(capsule, &closed) == 0) {
        handle_release(handle);
    }
}

PyObject *handle_new(const struct handle_kind *kind, void *object, struct handle *parent)
{
    const struct handle made = {
        .kind = kind, .object = object, .parent = parent, .users = 1, .forks = fork_count};
    struct handle *handle = malloc(sizeof(*handle));
    PyObject *capsule = handle != NULL ? PyCapsule_New(handle, capsule_name, handle_close) : NULL;
    if (capsule == NULL) {
        free(handle);
        close_object(&made);
        return PyErr_NoMemory();
    }
    *handle = made;
    if (parent != NULL) {
        parent->users++;
    }
    return capsule;
}

PyObject *raise_inherited(const char *what)
{
    char text[WEIR_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text),
                   "this %s belongs to the parent process: make a new one after the fork", what);
    return none_or_raise(WEIR_CLOSING, text);
}

struct handle *handle_acquire(PyObject *capsule, const struct handle_kind *kind)
{
    struct handle *handle = PyCapsule_GetPointer(capsule, capsule_name);
    if (handle == &closed) {
        char text[WEIR_ERROR_TEXT_BYTES];
        (void)snprintf(text, sizeof(text), "the %s is closed", kind->name);
        (void)none_or_raise(WEIR_CLOSING, text);
    } else if (handle == NULL || handle->kind != kind) {
        (void)PyErr_Format(PyExc_TypeError, "not a %s", kind->name);
    } else if (handle->forks != fork_count) {
        (void)raise_inherited(kind->name);
    } else {
        handle->users++;
        return handle;
    }
    return NULL;
}

static PyObject *close_capsule(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    handle_close(capsule);
    return PyErr_Occurred() ? NULL : none();
}

PyMethodDef handle_functions[] = {{"close", close_capsule, METH_O, NULL}, {0}};
