# Groups C files into units that can be compiled as one file, for unity.cmake. Runs in the root of the tree.
#
# Input:  a line "TARGET FILE" for each source, and a line "__wrap_NAME" for each function that a test replaces with --wrap.
# Output: a line "TARGET FILE MACRO... FILE MACRO..." for each unit of several files, with the macros that each file defines.
#
# Two files share a unit only if every name means the same in both. The scan relies on the tree's format, in which declarations
# at file scope begin in the first column.
BEGIN { FILES_MAX = 16; NAME = "[A-Za-z_][A-Za-z_0-9]*" }

# Without comments and literals.
function code_of(line,    code) {
    if (in_comment) {
        if (!match(line, /\*\//)) return ""
        line = " " substr(line, RSTART + 2)
        in_comment = 0
    }
    while (match(line, /"([^"\\]|\\.)*"|'([^'\\]|\\.)*'|\/\*/)) {
        code = code substr(line, 1, RSTART - 1) " "
        in_comment = substr(line, RSTART, 1) == "/"
        line = substr(line, RSTART + RLENGTH)
        if (in_comment) return code code_of(line)
    }
    return code line
}

# A name is private to its file, or else external: then it is the same thing wherever it is declared.
function declare(file, name, is_private) {
    if (!((file, name) in owner)) names[file] = names[file] " " name
    if (is_private) owner[file, name] = file
    else if (!((file, name) in owner)) owner[file, name] = "external"
}

# Declares each name that is followed by one of the characters `ends`.
function declare_all(file, code, ends, is_private,    name) {
    while (match(code, NAME " ?[" ends "]")) {
        name = substr(code, RSTART, RLENGTH - 1)
        code = substr(code, RSTART + RLENGTH)
        sub(/ $/, "", name)
        declare(file, name, is_private)
    }
}

function scan_declaration(file, code, is_private) {
    gsub(/__attribute__\(\(([^()]|\([^()]*\))*\)\)|_Alignas\([^)]*\)|_Atomic\([^)]*\)/, "", code)
    sub(/ \**\(\*(const )?/, " ", code) # a pointer to a function
    sub(/[()].*/, ";", code)
    gsub(/\[[^]]*\]|= *[{].*|=[^,;]*/, ";", code)
    declare_all(file, code, ",;", is_private)
    if (match(code, NAME ";") && ("__wrap_" substr(code, RSTART, RLENGTH - 1)) in wrapped) alone[file] = 1
}

function scan(file,    line, code, word, in_enum, in_macro, is_private, has_includes, header) {
    names[file] = ""
    while ((getline line < file) > 0) {
        code = code_of(line)
        if (code ~ /^#include/) {
            has_includes = 1
            split(line, word, /["<>]/)
            header = word[2] ~ /^weir\// ? "client/include/" word[2] : word[2]
            if (header ~ /\.h$/) includes[file] = includes[file] " " header
        } else if (code ~ /^#define/) {
            split(code, word, /[ (]+/)
            macros[file] = macros[file] " " word[2]
            if (word[2] != "X") declare(file, word[2], 1)
            if (!has_includes) alone[file] = 1 # it configures a header
        } else if (!in_macro && code ~ /^[A-Z_]+\([a-z]/) { # a macro that defines its first argument
            split(code, word, /[(,)]/)
            declare(file, word[2], 1)
        } else if (!in_macro && code ~ /^[A-Za-z_}]/) {
            if (code !~ /^[}]/) is_private = code ~ /(^| )(static|typedef) /
            if (match(code, "(struct|union|enum) " NAME " [{]")) {
                split(substr(code, RSTART), word, " ")
                declare(file, "tag:" word[2], 1)
            }
            in_enum = code ~ /enum [A-Za-z_0-9 ]*[{]/
            if (!in_enum) scan_declaration(file, code, is_private)
        } else if (!in_enum && file ~ /\.c$/) {
            gsub(/(\.|->)[A-Za-z_0-9]+/, "", code)
            declare_all(file, code, "(", 0) # calls, perhaps into a system library
        }
        if (in_enum && code !~ /^#/) {
            in_enum = code !~ /[}]/
            gsub(/=[^,]*/, "", code)
            declare_all(file, code ",", ",}", 1)
        }
        in_macro = line ~ /\\$/
    }
    close(file)
}

# Adds a file, and the headers of the tree that it includes, to the set `reached`.
function reach(file,    header, i) {
    if (file in reached) return
    reached[file] = 1
    if (!(file in names)) scan(file)
    for (i = split(includes[file], header, " "); i > 0; i--) reach(header[i])
}

# Adds the files in `reached` to a unit, unless one of their names has another meaning there.
function join(unit,    file, name, i, new) {
    for (file in reached) {
        if ((unit, file) in member) continue
        for (i = split(names[file], name, " "); i > 0; i--) {
            if ((unit, name[i]) in meaning && meaning[unit, name[i]] in reached) continue # from a header that both include
            if (!(name[i] in new) || new[name[i]] == "external") new[name[i]] = owner[file, name[i]]
        }
    }
    for (i in new) if ((unit, i) in meaning && meaning[unit, i] != new[i]) return 0
    for (i in new) meaning[unit, i] = new[i]
    for (file in reached) member[unit, file] = 1
    return 1
}

NF == 1 { wrapped[$1] = 1 }

NF == 2 {
    if ($1 != target) {
        target = $1
        first = units + 1
        split("", meaning)
    }
    split("", reached)
    reach($2)
    if ($2 in alone) next
    for (unit = first; size[unit] == FILES_MAX || !join(unit); unit++) continue
    if (unit > units) text[++units] = target
    text[unit] = text[unit] " " $2 macros[$2]
    size[unit]++
}

END { for (unit = 1; unit <= units; unit++) if (size[unit] > 1) print text[unit] }
