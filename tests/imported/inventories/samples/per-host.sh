#!/bin/sh
# An inventory script without `_meta`, which is called again for each host.
case $* in
    --list) echo '{"web": {"hosts": ["web-1", "web-2"], "vars": {"port": 80}}, "db": ["db-1"], "eu": {"children": ["db"]}}' ;;
    '--host web-1') echo '{"port": 8080, "names": ["a", "b"]}' ;;
    '--host web-2') echo '{}' ;;
    '--host db-1') ;;
    *) exit 1 ;;
esac
