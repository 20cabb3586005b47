# shellcheck shell=bash
# Keys come from the running daemon.
_corosync_cmapctl_keys() {
    local map=icmap
    case $2:$3 in
    -* | *:-[mpC] | *:--map | *:--load | *:--clear) _corosync__cmapctl "$@" ;;
    *)
        [[ " ${COMP_WORDS[*]} " =~ \ (-m|--map)\ ?stats\  ]] && map=stats
        mapfile -t COMPREPLY < <("$1" -m "$map" -- "$2" 2>/dev/null | sed -n 's/ (.*//p')
        ;;
    esac
}
complete -F _corosync_cmapctl_keys -o default corosync-cmapctl
