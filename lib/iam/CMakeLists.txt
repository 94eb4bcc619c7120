# Who may do what: policies, read once and judged for every request.
weir_library(iam
    SOURCES actions.c advice.c cases.c claims.c compile.c condition.c decide.c facts.c foreign.c github.c operand.c service.c survey.c template.c
    LINK aws base)

# Policies are compiled in controllers and in weirctl too, and must know the actions of every service.
set(actions)
foreach(service IN LISTS weir_services)
    string(APPEND actions "#include \"broker/gateway/${service}/actions.def\"\n")
endforeach()
file(CONFIGURE OUTPUT generated/service_actions.def CONTENT "${actions}")
target_include_directories(iam PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)

add_subdirectory(rights)
