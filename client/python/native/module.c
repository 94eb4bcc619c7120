/* The module object, and its link to the Python package. */
#include "client/python/native/native.h"

#include <pthread.h>

struct package package;

static PyObject *setup(PyObject *Py_UNUSED(module), PyObject *args)
{
    if (!PyArg_ParseTuple(args, "OO!O", &package.make_error, &PyType_Type, &package.record_type,
                          &package.log)) {
        return NULL;
    }
    Py_IncRef(args); /* keeps all three for good */
    package.data_name = PyUnicode_InternFromString("data");
    package.key_name = PyUnicode_InternFromString("key");
    package.stream_name = PyUnicode_InternFromString("stream");
    package.place_name = PyUnicode_InternFromString("_place");
    package.details_name = PyUnicode_InternFromString("_details");
    weir_set_log(WEIR_LOG_DEBUG, event_log, NULL);
    return PyErr_Occurred() ? NULL : none();
}

static void after_fork_in_child(void)
{
    fork_count++;
    events_reset();
    host_reset();
}

/* NOLINTNEXTLINE(readability-identifier-naming): Python looks for this name */
PyMODINIT_FUNC PyInit__native(void);
PyMODINIT_FUNC PyInit__native(void)
{
    static PyMethodDef functions[] = {{"setup", setup, METH_VARARGS, NULL}, {0}};
    static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "weir._native", .m_size = -1,
                                     .m_methods = functions};
    PyMethodDef *const parts[] = {client_functions,   producer_functions, reader_functions,
                                  consumer_functions, handle_functions,   event_functions,
                                  value_functions,    host_functions,     NULL};
    if (pthread_atfork(NULL, NULL, after_fork_in_child) != 0) {
        return PyErr_NoMemory();
    }
    PyObject *module = PyModule_Create(&definition);
    bool is_good =
        module != NULL && PyModule_AddStringConstant(module, "__version__", weir_version()) == 0;
    for (size_t i = 0; is_good && parts[i] != NULL; i++) {
        is_good = PyModule_AddFunctions(module, parts[i]) == 0;
    }
    if (!is_good) {
        Py_DecRef(module);
        return NULL;
    }
    return module;
}
