# Fails if a drop-in overrides the command, the user or the variables of a service.
# usage: UNIT
for file in $(systemctl show -p DropInPaths --value "$1"); do
    if grep -qE '^(ExecStart|User|EnvironmentFile)=' "$file"; then
        echo "$file overrides the command, the user or the variables that the role sets"
        exit 1
    fi
done
