# Asks the running chronyd for its sources.
# usage: SOURCE...
# Releases before 4.0 cannot list the names.
known=$(chronyc -c -N sources -a 2>/dev/null) || exit 0
for source; do
    echo "$known" | cut -d , -f 3 | grep -qxF "$source" && continue
    echo "chronyd does not use the source $source; remove \`-f\` and directives from its command line, and restart it"
    exit 1
done
