include(CheckCSourceCompiles)
weir_require(NGHTTP2 libnghttp2>=1.52)

# llhttp where the distribution packages it (Debian 13), else its predecessor (Debian 12).
find_path(LLHTTP_INCLUDE llhttp.h)
find_library(LLHTTP_LIBRARY llhttp)
find_path(HTTP_PARSER_INCLUDE http_parser.h)
find_library(HTTP_PARSER_LIBRARY http_parser)
if(LLHTTP_INCLUDE AND LLHTTP_LIBRARY)
    set(head_source http1_head_llhttp.c)
    set(head_library ${LLHTTP_LIBRARY})
elseif(HTTP_PARSER_INCLUDE AND HTTP_PARSER_LIBRARY)
    set(head_source http1_head_http_parser.c)
    set(head_library ${HTTP_PARSER_LIBRARY})
else()
    weir_missing("llhttp or http-parser")
endif()

weir_library(http
    SOURCES proxy.c server.c connection.c exchange.c answer.c date.c http1.c http1_check.c ${head_source}
            http1_conn.c response.c http2.c http2_answer.c plaintext.c
    LINK base proto_net PkgConfig::NGHTTP2 ${head_library})

# Newer than 1.52, and in Debian's 1.52 by its security update.
set(CMAKE_REQUIRED_INCLUDES ${NGHTTP2_INCLUDE_DIRS})
set(CMAKE_REQUIRED_LIBRARIES PkgConfig::NGHTTP2)
check_c_source_compiles("#include <stdint.h>
    #include <nghttp2/nghttp2.h>
    int main(void) { nghttp2_option_set_max_continuations(0, 4); return 0; }"
    WEIR_NGHTTP2_CONTINUATIONS)
unset(CMAKE_REQUIRED_INCLUDES)
unset(CMAKE_REQUIRED_LIBRARIES)
if(WEIR_NGHTTP2_CONTINUATIONS)
    target_compile_definitions(http PRIVATE WEIR_NGHTTP2_CONTINUATIONS)
endif()
