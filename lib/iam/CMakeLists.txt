# Who may do what: policies, read once and judged for every request.
weir_library(iam
    SOURCES actions.c advice.c cases.c compile.c condition.c decide.c facts.c operand.c template.c tree.c
    LINK aws base)
add_subdirectory(rights)
