# cmake -DSOURCE=TREE -DOUT=FILE -P commit.cmake: writes the tree's commit as C (base/build.h). An unchanged file is not touched.
cmake_minimum_required(VERSION 4.4)

# A step of tests/run may build in a directory whose programs other steps are running. They must not be linked again for a new commit.
if(EXISTS "${OUT}")
    file(REAL_PATH "${OUT}" stamp)
    if(stamp STREQUAL "$ENV{WEIR_TEST_KEEP_STAMP}")
        return()
    endif()
endif()

set(commit "$Format:%H$") # git archive fills this in
if(NOT "$ENV{WEIR_COMMIT}" STREQUAL "")
    set(commit $ENV{WEIR_COMMIT})
elseif(EXISTS ${SOURCE}/.git) # and not a repository around an unpacked tree
    set(git git --no-optional-locks -C ${SOURCE})
    execute_process(COMMAND ${git} rev-parse HEAD OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    # tests/run --record writes tests/costs, which is no change of the programs.
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no -- . ":!tests/costs" OUTPUT_VARIABLE changes ERROR_QUIET)
endif()

string(SUBSTRING "${commit}" 0 12 commit)
if(NOT commit MATCHES "^[0-9a-f]+$")
    set(commit "unknown commit")
elseif(changes)
    string(APPEND commit ", modified")
endif()
file(CONFIGURE OUTPUT ${OUT} CONTENT "const char build_commit_text[] = \" (${commit})\";\n")
