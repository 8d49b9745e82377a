_mesos_iac_complete() {
    local ending
    COMPREPLY=()
    while IFS= read -r ending; do
        COMPREPLY+=("$2$ending")
    done < <("${1/#\~\//"$HOME"/}" completions bash --line="${COMP_LINE:0:COMP_POINT}" 2>/dev/null </dev/null)
}
complete -o default -F _mesos_iac_complete PROGRAM
