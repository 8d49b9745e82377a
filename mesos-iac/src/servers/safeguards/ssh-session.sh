# Prints a variable of the SSH session that has started the run, if there is one. sudo does not pass it on.
# usage: of_session NAME
of_session() (
    process=$$ value=
    while [ "${process:-0}" -gt 1 ]; do
        variables=$(tr '\0' '\n' 2>/dev/null <"/proc/$process/environ" | grep -aE "^(SSH_CONNECTION|$1)=")
        case $variables in *SSH_CONNECTION=*) value=$(printf '%s\n' "$variables" | sed -n "s/^$1=//p") ;; esac
        process=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$process/status")
        ! grep -qs ^sshd "/proc/$process/comm" || break
    done
    printf '%s\n' "$value"
)
