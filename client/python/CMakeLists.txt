# weir._native, the extension module of the wheel. It is built only where Python's headers are, and no program needs it.
if(SKBUILD) # pip's own Python, which pkg-config may not know
    find_package(Python COMPONENTS Interpreter Development.Module)
    if(NOT Python_FOUND)
        weir_missing("Python's headers")
    endif()
    set(python_headers Python::Module)
else()
    pkg_check_modules(PYTHON QUIET IMPORTED_TARGET python3>=3.9)
    if(NOT PYTHON_FOUND OR SANITIZE OR CMAKE_CROSSCOMPILING)
        return()
    endif()
    set(python_headers PkgConfig::PYTHON)
endif()

add_library(weir_python MODULE native/client.c native/consumer.c native/events.c native/handle.c native/module.c native/producer.c
    native/host.c native/reader.c native/values.c)
target_include_directories(weir_python PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_python PRIVATE weir_client ${python_headers} warnings)
target_link_options(weir_python PRIVATE -Wl,--exclude-libs,ALL)
set_target_properties(weir_python PROPERTIES OUTPUT_NAME _native PREFIX "" SUFFIX .abi3.so C_VISIBILITY_PRESET hidden
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
