# -DWEIR_UNITY=ON compiles several files of a target as one, so that their headers are parsed once. unity.awk chooses files whose
# private names differ. It runs when the build is configured: after an edit that makes two names collide, configure again.
#
# CMake's own UNITY_BUILD writes absolute paths into the units, with which clones could not share a compiler cache.
option(WEIR_UNITY "Compile several files as one" OFF)

# weir_unity_sources(OUT TARGET): the target's sources that are in the tree and have no flags of their own, relative to its root.
# They are taken out of the target.
function(weir_unity_sources out target)
    get_target_property(folder ${target} SOURCE_DIR)
    get_target_property(sources ${target} SOURCES)
    set(taken)
    set(kept)
    foreach(source IN LISTS sources)
        cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE OUTPUT_VARIABLE path)
        cmake_path(IS_PREFIX CMAKE_BINARY_DIR ${path} generated)
        get_property(definitions SOURCE ${path} TARGET_DIRECTORY ${target} PROPERTY COMPILE_DEFINITIONS)
        get_property(options SOURCE ${path} TARGET_DIRECTORY ${target} PROPERTY COMPILE_OPTIONS)
        if(path MATCHES "\\.c$" AND EXISTS ${path} AND NOT generated AND NOT definitions AND NOT options)
            cmake_path(RELATIVE_PATH path BASE_DIRECTORY ${CMAKE_SOURCE_DIR})
            list(APPEND taken ${path})
        else()
            list(APPEND kept ${source})
        endif()
    endforeach()
    set_property(TARGET ${target} PROPERTY SOURCES ${kept})
    set(${out} ${taken} PARENT_SCOPE)
endfunction()

# weir_add_unit(TARGET FILE MACRO... FILE MACRO...): a line of unity.awk's output.
function(weir_add_unit target first)
    set(lines ${first} ${ARGN})
    list(TRANSFORM lines REPLACE "^[A-Za-z_0-9]+$" "#undef \\0")
    list(TRANSFORM lines REPLACE ".+\\.c$" "#include \"\\0\"")
    list(JOIN lines "\n" text)
    cmake_path(GET first STEM name)
    string(MD5 hash ${first})
    string(SUBSTRING ${hash} 0 4 hash)
    get_target_property(folder ${target} BINARY_DIR)
    set(unit ${folder}/unity/${target}-${name}-${hash}.c)
    # A local variable may have the name of another file's private one. scripts/lint looks at each file alone.
    file(CONFIGURE OUTPUT ${unit} CONTENT "#pragma GCC diagnostic ignored \"-Wshadow\"\n${text}\n" @ONLY)
    target_sources(${target} PRIVATE ${unit})
endfunction()

function(weir_make_units)
    # The linker cannot wrap a call within one object.
    execute_process(COMMAND grep -rhoE --include=*.c "__wrap_[a-z_0-9]+" ${CMAKE_SOURCE_DIR}/tests OUTPUT_VARIABLE input ERROR_QUIET)
    get_property(targets GLOBAL PROPERTY weir_unity_targets)
    foreach(target IN LISTS targets)
        weir_unity_sources(single_${target} ${target})
        foreach(source IN LISTS single_${target})
            string(APPEND input "${target} ${source}\n")
        endforeach()
    endforeach()
    file(WRITE ${CMAKE_BINARY_DIR}/unity.txt "${input}")
    execute_process(COMMAND env LC_ALL=C awk -f scripts/cmake/unity.awk INPUT_FILE ${CMAKE_BINARY_DIR}/unity.txt
        WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE units COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCHALL "[^\n]+" units "${units}")
    foreach(unit IN LISTS units)
        string(REPLACE " " ";" words ${unit})
        weir_add_unit(${words})
        list(POP_FRONT words target)
        list(REMOVE_ITEM single_${target} ${words})
    endforeach()
    foreach(target IN LISTS targets)
        list(TRANSFORM single_${target} PREPEND ${CMAKE_SOURCE_DIR}/)
        target_sources(${target} PRIVATE ${single_${target}})
    endforeach()
endfunction()

if(WEIR_UNITY)
    cmake_language(DEFER CALL weir_make_units) # when all folders have been read
endif()
