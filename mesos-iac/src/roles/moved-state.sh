# Fails if a daemon would start in a directory that lacks its state.
# usage: zookeeper CONFIG DATA-DIRECTORY LOG-DIRECTORY
#        mesos-master WORK-DIRECTORY
daemon=$1

has_files() { find "$1/" -maxdepth 1 -name "$2" 2>/dev/null | grep -q .; }

# Arguments: OLD NEW SUBDIRECTORY FILES-TO-FIND FILES-TO-MOVE
require_moved() {
    [ -n "$1" ] && has_files "$1/$3" "$4" && ! has_files "$2/$3" "$4" || return 0
    echo "$daemon would start without the state of this host; stop it, move $1/$3/$5 to $2/$3 with the same owner, and apply again"
    status=1
}

status=0
if [ "$daemon" = zookeeper ]; then
    setting() { sed -n "s/^ *$1 *= *//p" "$2" 2>/dev/null | sed 's/[[:space:]]*$//' | tail -n 1; }
    data=$(setting dataDir "$2") logs=$(setting dataLogDir "$2")
    # A server without clients writes no log.
    has_files "${logs:-$data}/version-2" 'log.*' || has_files "$4/version-2" 'log.*' || exit 0
    require_moved "$data" "$3" version-2 'snapshot.*' '[!l]*'
    require_moved "${logs:-$data}" "$4" version-2 'log.*' 'log.*'
else
    # Each layout has another place for the flag.
    old=$({
        sed -n 's/^ExecStart=.*--work_dir=\([^ "]*\).*/\1/p' /etc/systemd/system/mesos-master.service
        cat /etc/mesos-master/work_dir
        sed -n 's/^\(export \)*MESOS_WORK_DIR=//p' /etc/default/mesos-master | tr -d "\"'"
    } 2>/dev/null | head -n 1)
    require_moved "$old" "$2" replicated_log CURRENT '*'
fi
exit $status
