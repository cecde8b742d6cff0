# shellcheck shell=bash
# Stand-ins for ssh and systemd, so that the manual's commands run on one machine. Each host is a folder in $MACHINES,
# with its own etc/oomfleet, var/lib/oomfleet and bin. The services are started as the units in bin/systemd say.

# ssh [-n] root@HOST COMMAND...
ssh() (
	[ "$1" != -n ] || { shift; exec </dev/null; }
	root=$MACHINES/${1#root@}
	cd "$root" || exit 255
	PATH=$root/bin:$PATH
	unset OOMFLEET_SERVER OOMFLEET_TOKEN_FILE OOMFLEET_CA
	eval "$(echo "${*:2}" | relocate)"
)

# relocate moves the paths in a text into the host's folder.
relocate() { sed -E "s#(^| )(/etc/oomfleet|/var/lib/oomfleet)#\1$root\2#g"; }

# readable_config relocates the paths in the host's configuration, which is written for a real machine.
readable_config() {
	relocate <etc/oomfleet/fleet.yaml >relocated.yaml
	mv relocated.yaml etc/oomfleet/fleet.yaml
}

chown() { :; }

# runuser -u USER [--] COMMAND...
runuser() {
	shift 2
	[ "$1" != -- ] || shift
	readable_config
	if [ "$*" = 'fleetctl config check' ]; then
		# Every host's address is one of this machine's, so the command cannot tell whose it is on.
		read -ra whose <role
		set -- "$@" --config "$root/etc/oomfleet/fleet.yaml" "${whose[@]}"
	fi
	"$@"
}

# systemctl VERB [--now] UNIT...
systemctl() {
	local verb=$1 unit
	for unit in "${@:2}"; do
		case $unit:$verb in
		--now:*) ;;
		*:start | *:enable) start_unit "$unit" ;;
		*:stop | *:disable) stop_unit "$unit" ;;
		*:restart) stop_unit "$unit" && start_unit "$unit" ;;
		*) return 1 ;;
		esac
	done
}

# unit_line UNIT KEY prints one of a unit's commands, with the default of --config spelled out.
unit_line() {
	sed -n "s/%i/${1#*@}/g; s/^$2=//p" "bin/systemd/${1/@*/@}.service" |
		sed '/--config/! s#$# --config /etc/oomfleet/fleet.yaml#' | relocate
}

is_running() { [ -e "$1.pid" ] && [ -e "/proc/$(cat "$1.pid")/exe" ]; }

start_unit() {
	! is_running "$1" || return 0
	readable_config
	OOMFLEET_AGENT_FLAGS=$(cat agent-flags 2>/dev/null) bash -c "exec $(unit_line "$1" ExecStart)" </dev/null >>"$1.log" 2>&1 &
	echo $! >"$1.pid"
}

stop_unit() {
	! is_running "$1" || kill "$(cat "$1.pid")"
	while is_running "$1"; do sleep 0.1; done
	rm -f "$1.pid"
}
