//go:build long

package devfleet

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// shownOnOperatePage returns a pattern for the output that docs/operate.md shows for a command. Three dots stand for
// any text, and on a line of their own for any lines.
func shownOnOperatePage(t *testing.T, command string) *regexp.Regexp {
	t.Helper()
	block := regexp.MustCompile("(?s)\n\\$ " + command + "[^\n]*\n(.*?)```").
		FindStringSubmatch(readText(t, "../../../docs/operate.md"))
	if block == nil {
		t.Fatalf("the page does not show %s", command)
	}
	pattern := regexp.MustCompile(`(?m)^\\\.\\\.\\\.\n`).ReplaceAllLiteralString(regexp.QuoteMeta(block[1]), `(.*\n)*`)
	return regexp.MustCompile("^" + strings.ReplaceAll(pattern, `\.\.\.`, ".*") + "$")
}

func TestOperatePage(t *testing.T) {
	t.Parallel()
	relays := newNetwork(t)
	w := start(t, Config{Coordinators: 3, Agents: 1, ConfigOf: routed(t, relays.via)})
	relays.breakWire("coordinator-c", "queue", refused)
	status := shownOnOperatePage(t, "fleetctl cluster status")
	for deadline := time.Now().Add(patience); ; pause(t.Context(), time.Second) {
		out := w.cli("cluster", "status").out
		if status.MatchString(out) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("cluster status prints\n%s", out)
		}
	}
}
