#!/usr/bin/env bash
# What .ci/systemd runs inside its container.
set -euxo pipefail
trap '[ -e passed ] || journalctl --no-pager -n 80 -u "oomfleet-*"' EXIT
soon() { for _ in $(seq 150); do "$@" && return; sleep 2; done; return 1; }
says() { grep -E "$1" <("${@:2}" 2>&1); }
certifies() { fleetctl matrix submit "$1" --origin simulated --wait | tee table && [ "$(grep -c 'MiB  *tested$' table)" = "$2" ]; }

dpkg -i oomfleet.deb
fleetctl config init fleet --hosts 127.0.1.1
# shellcheck disable=SC1091 # just written
. fleet/admin/env

# The manual's steps for the first server, and then those for a GPU machine.
install -o oomfleet -m 600 fleet/a/* /etc/oomfleet/
systemctl enable --now oomfleet-queue oomfleet-store
soon runuser -u oomfleet fleetctl config check
systemctl enable --now oomfleet-coordinator@a
install -o oomfleet -m 600 fleet/agent/* /etc/oomfleet/
echo OOMFLEET_AGENT_FLAGS=--sim >/etc/oomfleet/env
systemctl enable --now oomfleet-agent@0
systemctl restart oomfleet-coordinator@a
soon says H200 fleetctl agents list
certifies simulated.yaml 2

# A virtual card has no index, so the unit's --card is the one thing that has to go.
/opt/python/bin/python3 -m venv --without-pip /opt/venv
echo /opt/torch >"$(/opt/venv/bin/python -c 'import site; print(site.getsitepackages()[0])')/torch.pth"
mkdir /etc/systemd/system/oomfleet-agent@1.service.d
cat >/etc/systemd/system/oomfleet-agent@1.service.d/virtual.conf <<'END'
[Service]
ExecStart=
ExecStart=fleetctl agent --config /etc/oomfleet/fleet.yaml --work-dir /var/lib/oomfleet/agent-%i --only-when-idle --python /opt/venv/bin/python --virtual --gpu "RTX 4090" --command "job=python /opt/test/job.py {seq_len}"
END
systemctl daemon-reload
systemctl enable --now oomfleet-agent@1
soon says 4090 fleetctl agents list
certifies job.yaml 1
says 'nothing needs attention' fleetctl cluster status
for unit in queue store coordinator@a agent@0 agent@1; do
	[ "$(systemctl show --value -p NRestarts -p SubState oomfleet-$unit | sort | xargs)" = '0 running' ]
done
says 'msg=audit .*token=admin' journalctl -u oomfleet-coordinator@a

# A fault that passes, such as a missing program, does not keep the coordinator down.
mv /usr/bin/fleetctl /usr/bin/fleetctl.away
systemctl restart oomfleet-coordinator@a || true
soon says '^auto-restart$' systemctl show --value -p SubState oomfleet-coordinator@a
mv /usr/bin/fleetctl.away /usr/bin/fleetctl
soon fleetctl matrix list

# With the agent's key in place of its own, the coordinator names the cause.
install -o oomfleet -m 600 fleet/agent/agent.nk /etc/oomfleet/queue.nk
systemctl restart oomfleet-coordinator@a
soon says "holds an agent's key" journalctl -u oomfleet-coordinator@a

# A coordinator that has learned of its removal says so, and is not restarted.
printf 'b\nNothing is lost.\n' >/var/lib/oomfleet/coordinator-a/removed
systemctl restart oomfleet-coordinator@a
soon says 'was removed from the cluster' journalctl -u oomfleet-coordinator@a
soon says '^failed$' systemctl show --value -p SubState oomfleet-coordinator@a
says '^4$' systemctl show --value -p ExecMainStatus oomfleet-coordinator@a

dpkg -r oomfleet
[ -z "$(systemctl list-units --plain --no-legend --state=active,activating 'oomfleet-*')" ]
touch passed
