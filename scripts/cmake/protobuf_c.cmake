# weir_protobuf_c(TARGET file.proto ...): a static library of the generated code, without our warnings.
find_program(PROTOC NAMES protoc)
find_program(PROTOC_GEN_C NAMES protoc-gen-c) # its plugin; as a program of its own it is deprecated
if(NOT PROTOC OR NOT PROTOC_GEN_C)
    weir_missing("protoc or protoc-gen-c")
endif()

function(weir_protobuf_c target)
    set(out ${CMAKE_CURRENT_BINARY_DIR}/generated)
    file(RELATIVE_PATH folder ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
    set(sources)
    foreach(proto IN LISTS ARGN)
        string(REGEX REPLACE "\\.proto$" "" name ${folder}/${proto})
        get_filename_component(home ${out}/${name} DIRECTORY)
        file(MAKE_DIRECTORY ${home})
        set(generated ${out}/${name}.pb-c.c ${out}/${name}.pb-c.h)
        add_custom_command(OUTPUT ${generated}
            COMMAND ${PROTOC} --plugin=${PROTOC_GEN_C} -I${CMAKE_SOURCE_DIR} --c_out=${out} ${name}.proto
            WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
            DEPENDS ${CMAKE_SOURCE_DIR}/${name}.proto
            COMMENT "protoc ${name}.proto")
        list(APPEND sources ${generated})
    endforeach()
    add_library(${target} STATIC ${sources})
    target_include_directories(${target} SYSTEM PUBLIC ${out})
    target_link_libraries(${target} PUBLIC PkgConfig::PROTOBUF_C)
    target_compile_options(${target} PRIVATE -w -g1)
endfunction()
