# Bash completion for Weir's programs. Commands and options come from the program that is being typed, so they are never
# out of date. Names of streams, queues, brokers and applications come from the cluster.

# The names that "PROGRAM KIND list" shows, if the cluster responds at once.
_weir_names() {
    local i profile=()
    for ((i = 1; i < COMP_CWORD - 1; i++)); do
        [ "${COMP_WORDS[i]}" != --profile ] || profile=(--profile "${COMP_WORDS[i + 1]}")
    done
    "$1" "$2" list --json --timeout 1s "${profile[@]}" 2>/dev/null | grep -oE '"(name|application)": "[^"]*"' | cut -d'"' -f4 | sort -u
}

# weir-local has its commands at the beginnings of lines.
_weir_local() {
    [ "$COMP_CWORD" -gt 1 ] || mapfile -t COMPREPLY < <(compgen -W "$("$1" --help |
        sed -n '/^usage/,/^options/s/^  \([a-z][a-z-]*\) .*/\1/p')" -- "${COMP_WORDS[COMP_CWORD]}")
}

_weir() {
    local current=${COMP_WORDS[COMP_CWORD]} word
    COMPREPLY=()
    for word in $("$1" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null | sort -u); do
        case $word in
        @STREAM) word=$(_weir_names "$1" stream) ;;
        @PROFILE) word=$(_weir_names "$1" profile) ;;
        @QUEUE) word=$(_weir_names "$1" queue) ;;
        @TOPIC) word=$(_weir_names "$1" topic) ;;
        @VERB) word="put read manage send receive manage-queue publish subscribe manage-topic use invoke" ;;
        @BROKER) word=$(_weir_names "$1" broker) ;;
        @APP) word=$(_weir_names "$1" app) ;;
        @POSITION) word="trim-horizon latest at-timestamp" ;;
        @FILE | @DIR | @PATH | @RECORDS)
            mapfile -O ${#COMPREPLY[@]} -t COMPREPLY < <(compgen -f -- "$current")
            compopt -o filenames 2>/dev/null
            continue ;;
        @*) continue ;;
        esac
        mapfile -O ${#COMPREPLY[@]} -t COMPREPLY < <(compgen -W "$word" -- "$current")
    done
}

# Servers have only options. Anything else is completed as a file name.
_weir_server() {
    COMPREPLY=()
    [[ ${COMP_WORDS[COMP_CWORD]} != -* ]] || mapfile -t COMPREPLY < <(compgen -W "$("$1" --help |
        sed -n 's/^  \(--[a-z0-9-]*\).*/\1/p')" -- "${COMP_WORDS[COMP_CWORD]}")
}

complete -F _weir weir weirctl
complete -o default -F _weir_server weir-broker weir-controller weir-delivery weir-analyst weir-archivist weir-console
complete -F _weir_local weir-local
