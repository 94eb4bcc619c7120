/* The queue from libweir's threads to Python. There is one for the process. */
#include "client/python/native/native.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t posted = PTHREAD_COND_INITIALIZER;
static struct list queue = {&queue, &queue}; /* under the lock */
static struct list taken = {&taken, &taken}; /* belongs to the thread that fetches */

void events_reset(void)
{
    CHECK(pthread_mutex_init(&lock, NULL) == 0);
    CHECK(pthread_cond_init(&posted, NULL) == 0);
    list_init(&queue);
    list_init(&taken);
}

struct event *event_new(PyObject *callback, PyObject *(*take_value)(struct event *event))
{
    struct event *event = malloc(sizeof(*event));
    if (event == NULL) {
        (void)PyErr_NoMemory();
        return NULL;
    }
    Py_IncRef(callback);
    *event = (struct event){.callback = callback, .take_value = take_value};
    return event;
}

void event_free(struct event *event)
{
    if (event != NULL) {
        Py_DecRef(event->callback);
        handle_release(event->parent);
        free(event);
    }
}

PyObject *event_started(struct event *event, enum weir_status status)
{
    if (status != WEIR_OK) {
        event_free(event);
    }
    return PyErr_Occurred() ? NULL : none_or_raise(status, NULL);
}

void event_post(const struct weir_error *error, void *context)
{
    struct event *event = context;
    if (error != NULL) {
        event->error = *error;
    }
    (void)pthread_mutex_lock(&lock);
    list_push(&queue, &event->node);
    (void)pthread_mutex_unlock(&lock);
    (void)pthread_cond_signal(&posted);
}

static PyObject *take_message(struct event *event)
{
    PyObject *message = Py_BuildValue("iN", (int)event->numbers[0], text_new(event->result));
    free(event->result);
    return message;
}

void event_log(enum weir_log_level level, const char *part, const char *text, void *context)
{
    char *line = NULL;
    struct event *event = malloc(sizeof(*event));
    (void)context;
    if (event == NULL || asprintf(&line, "%s %s", part, text) < 0) {
        free(event);
        return;
    }
    *event = (struct event){.take_value = take_message, .result = line, .numbers = {level}};
    event_post(NULL, event);
}

static void wait_for_events(void)
{
    PyThreadState *thread = PyEval_SaveThread();
    (void)pthread_mutex_lock(&lock);
    while (list_empty(&queue)) {
        (void)pthread_cond_wait(&posted, &lock);
    }
    list_move(&taken, &queue);
    (void)pthread_mutex_unlock(&lock);
    PyEval_RestoreThread(thread);
}

static PyObject *dispatch(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    if (list_empty(&taken)) {
        wait_for_events();
    }
    struct event *event = CONTAINER_OF(list_pop(&taken), struct event, node);
    PyObject *callback = event->callback != NULL ? event->callback : package.log;
    PyObject *value = event->take_value != NULL ? event->take_value(event) : none();
    PyObject *error = value != NULL ? error_new(event->error.status, event->error.text) : NULL;
    PyObject *result =
        error != NULL ? PyObject_CallFunctionObjArgs(callback, value, error, NULL) : NULL;
    Py_DecRef(value);
    Py_DecRef(error);
    event_free(event);
    return result;
}

PyMethodDef event_functions[] = {{"dispatch", dispatch, METH_NOARGS, NULL}, {0}};
