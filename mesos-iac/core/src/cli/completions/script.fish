function __mesos_iac_complete
    set -l words (commandline -opc)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    set -l line (commandline -pc | string collect)
    $program completions fish --line=$line 2>/dev/null </dev/null | string match -er .
    or __fish_complete_path (commandline -ct)
end
complete -c PROGRAM -f -a '(__mesos_iac_complete)'
