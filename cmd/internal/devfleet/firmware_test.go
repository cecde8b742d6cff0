//go:build long

package devfleet

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// Fault: a firmware update makes every job need more. Then: every answer is raised, also for the matrix that was not measured again.
func TestFirmwareUpdateWithTwoMatrices(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Agents: 1, Drivers: oneDriver()})
	w.finish(w.submitJob("short", "[128, 192]"))
	w.finish(w.submitJob("wide", "[256, 384]"))
	w.want(0, "no result is known to be out of date", "matrix submit --remeasure")
	w.want(3, "minus 706 MiB", "coefficients get") // the sweeps have no check runs, so their formulas are estimates

	w.replaceAgent(0, "--sim-odd", "context=500MiB")
	w.want(3, "run fleetctl matrix submit --remeasure", "agents check --all --wait")
	await(t, "the quota is raised", func() bool { return strings.Contains(w.quotas("--seq-len 256"), "reserve "+(10474*proto.MiB).String()) })
	w.want(3, "minus 1206 MiB", "coefficients get")
	w.want(3, "minus 1206 MiB", "coefficients get --driver all")
	w.want(0, "minus 1206 MiB", "matrix status wide")
	w.want(3, "minus 706 MiB", "coefficients get --revision 1")

	w.finish(w.submitJob("short", "[128, 192]", "--remeasure"))
	w.want(3, "include 500 MiB", "quota recommend --seq-len 256")
	await(t, "the other matrix is named", func() bool {
		const line = "wide: measured before the firmware or software changed"
		return strings.Contains(w.cli("cluster", "status").out, line)
	})
	w.want(0, "has finished: 2 of 2", "matrix submit --remeasure --wait")
	w.want(3, "Raise all 2 reserves by", "matrix diff wide --exit-on-action")
	w.want(0, "no result is known to be out of date", "matrix submit --remeasure")

	w.finish(w.submitJob("short", "[128, 192]", "--remeasure"))
	w.want(3, "an earlier rollout is still open", "matrix diff short --exit-on-action")
}
