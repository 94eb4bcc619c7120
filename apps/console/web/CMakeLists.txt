# The front end, from Debian's packages. On other systems, set these three variables.
find_program(WEIR_ESBUILD esbuild)
find_path(WEIR_NODE_MODULES react-dom/package.json PATHS /usr/share/nodejs /usr/lib/node_modules /usr/local/lib/node_modules
    NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
find_file(WEIR_INTER_FONT NAMES Inter-roman.var.ttf InterVariable.ttf PATHS /usr/share/fonts
    PATH_SUFFIXES truetype/inter-vf truetype/inter inter NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)

set(inputs ${WEIR_ESBUILD} ${WEIR_INTER_FONT})
foreach(module IN ITEMS react react-dom chart.js codemirror)
    list(APPEND inputs ${WEIR_NODE_MODULES}/${module}/package.json)
endforeach()
foreach(input IN LISTS inputs)
    if(NOT EXISTS ${input})
        weir_missing("${input}, for the console")
    endif()
endforeach()

file(GLOB_RECURSE sources CONFIGURE_DEPENDS src/*)
add_custom_command(OUTPUT assets.c
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bundle ${WEIR_ESBUILD} ${WEIR_NODE_MODULES} ${WEIR_INTER_FONT} ${CMAKE_CURRENT_BINARY_DIR}
    DEPENDS bundle index.html tsconfig.bundle.json ${sources} ${inputs}
    COMMENT "the console's front end"
    VERBATIM)
weir_library(console_web SOURCES ${CMAKE_CURRENT_BINARY_DIR}/assets.c)
