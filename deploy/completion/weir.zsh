#compdef weir weirctl
# Zsh completion for weir and weirctl. Commands and options come from the program that is being typed, so they are never out of
# date. Names of streams, queues, brokers and applications come from the cluster.

# The names that "PROGRAM KIND list" shows, if the cluster responds at once.
_weir_names() {
    local at=${words[(i)--profile]} profile=()
    (( at >= CURRENT - 1 )) || profile=(--profile "${(Q)words[at + 1]}")
    "$1" "$2" list --json --timeout 1s "${profile[@]}" 2>/dev/null | grep -oE '"(name|application)": "[^"]*"' | cut -d'"' -f4
}

_weir() {
    local program=${(Q)words[1]} word choices=() result=1
    for word in ${(fu)"$("$program" __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)"}; do
        case $word in
        @STREAM) choices+=($(_weir_names "$program" stream)) ;;
        @PROFILE) choices+=($(_weir_names "$program" profile)) ;;
        @QUEUE) choices+=($(_weir_names "$program" queue)) ;;
        @TOPIC) choices+=($(_weir_names "$program" topic)) ;;
        @VERB) choices+=(put read manage send receive manage-queue publish subscribe manage-topic use invoke) ;;
        @BROKER) choices+=($(_weir_names "$program" broker)) ;;
        @APP) choices+=($(_weir_names "$program" app)) ;;
        @POSITION) choices+=(trim-horizon latest at-timestamp) ;;
        @FILE | @DIR | @PATH | @RECORDS) _files && result=0 ;;
        @*) ;;
        *) choices+=("$word") ;;
        esac
    done
    compadd -a choices || return result
}

# As the file _weir in $fpath, this is the body of that function. Otherwise it has been sourced.
if [[ ${funcstack[1]} == _weir ]]; then
    _weir "$@"
else
    (( ${+functions[compdef]} )) || { autoload -Uz compinit && compinit; }
    compdef _weir weir weirctl
fi
