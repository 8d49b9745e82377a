# Fails if a blocked module is loaded, or if another file overrides a setting of the strict level.
# usage: MODULE...
status=0
report() { echo "$*."; status=1; }
for module; do
    name=$(echo "$module" | tr - _)
    ! grep -qs "^$name " /proc/modules || report "the module $module is still loaded; run \`modprobe -r $module\`, or reboot"
done
storage=$(systemd-analyze cat-config systemd/coredump.conf 2>/dev/null | awk '/^# \// { file = $2 } /^Storage=/ { last = $0 " of " file } END { print last }')
case $storage in '' | Storage=none*) ;; *) report "$storage keeps core dumps" ;; esac
exit $status
