_mesos_iac_complete() {
    local line="${words[1,CURRENT-1]} $QIPREFIX$PREFIX" program=${(Q)words[1]}
    local -a found=(${(f)"$(${program/#\~\//$HOME/} completions zsh --line=$line 2>/dev/null </dev/null)"})
    compadd -a found || _files
}
compdef _mesos_iac_complete PROGRAM
