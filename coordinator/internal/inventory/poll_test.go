package inventory

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fleetOf makes one GPU of each word. Its letter is the context: a is the usual one, b larger and s smaller. A capital
// is online. The stored standing follows: "=" is normal, "?" differs, "!" is set aside, and "~" has changed.
func fleetOf(t *testing.T, words string) *fleet {
	contexts := map[string]proto.Bytes{"a": usualContext, "b": usualContext + 300*mib, "s": usualContext - 300*mib}
	standings := map[string]registry.Standing{
		"=": registry.StandingNormal,
		"?": registry.StandingDiffers,
		"!": registry.StandingSetAside,
		"~": registry.StandingChanged,
	}
	f := newFleet(t, 0, card{})
	for i, word := range strings.Fields(words) {
		s := card{}.sighting(i)
		letter := strings.ToLower(word[:1])
		s.Online = letter != word[:1]
		s.Baseline.Context = contexts[letter]
		s.Standing = standings[word[1:]]
		f.Inventory.GPUs[s.ID] = &registry.GPU{Sighting: s}
	}
	return f
}

func TestOnlyOnlineGPUsOutvoteAndTheOthersKeepTheirVerdicts(t *testing.T) {
	const normal = "unknown " // they have not been checked
	for _, c := range []struct{ name, gpus, want string }{
		{"an online majority", "A A B", normal + normal + "context+300!"},
		{"a smaller context", "A A S", normal + normal + "context-300"},
		{"spot nodes that differed", "B= B= a? a? a? A", normal + normal + strings.Repeat("context-300 ", 4)},
		{"spot nodes of before the upgrade", "B B a a a", normal + normal + strings.Repeat("context-300 ", 3)},
		{"offline GPUs break no tie", "A= B~ a= a=", normal + "context+300 " + normal + normal},
		{"not against a normal GPU either", "A B= a= a=", normal + "context+300 " + normal + normal},
		{"but against one that is new", "A= B a= a=", normal + "context+300! " + normal + normal},
		{"and only beside an online one", "a= B a= a=", normal + "context+300 " + normal + normal},
		{"an offline GPU stays normal", "A A A b=", strings.Repeat(normal, 4)},
		{"one that differed loses to online GPUs", "A A b?", normal + normal + "context+300!"},
		{"but not to offline ones", "A= a= a= b?", strings.Repeat(normal, 3) + "context+300"},
		{"an odd GPU stays set aside in a tie", "A= B! a=", normal + "context+300! " + normal},
		{"but not once the majority is forgotten", "A= B!", normal + "context+300"},
		{"nor while it is alone", "a= B! a=", normal + "context+300 " + normal},
		{"it stays so while all are offline", "a= b! a=", normal + "context+300! " + normal},
		{"however many like it have gone", "A= A= b! b! b!", normal + normal + strings.Repeat("context+300! ", 3)},
		{"odd GPUs do not become normal", "B! B! A= a= a=", "context+300 context+300 " + strings.Repeat(normal, 3)},
		{"unless another joins them", "B! B! B A= a=", strings.Repeat(normal, 3) + "context-300 " + normal},
		{"an old backup keeps its verdicts", "a a b", normal + normal + "context+300!"},
		{"also once a GPU is back", "A a b", normal + normal + "context+300!"},
	} {
		t.Run(c.name, func(t *testing.T) { fleetOf(t, c.gpus).want(strings.TrimSpace(c.want)) })
	}
}

func TestOnlyNewStandingsAreStored(t *testing.T) {
	got := Judge(fleetOf(t, "A= A A~ A= B= S b= s b?").View).NewStandings()
	want := []registry.Standing{"", "normal", "normal", "", "set_aside", "differs", "", "differs", "set_aside"}
	for i, standing := range want {
		if got[idOf(i)] != standing {
			t.Errorf("%s gets %q, want %q", idOf(i), got[idOf(i)], standing)
		}
	}
	if got := Judge(fleetOf(t, "a= a= B!").View).NewStandings(); len(got) > 0 {
		t.Errorf("a GPU that works only while the others are offline gets %v", got)
	}
}

func TestAnOfflineGPUWithoutABaselineIsKnownByItsRuns(t *testing.T) {
	f := fleetOf(t, "x x")
	for _, r := range f.Records.All() {
		r.Runs[0].Meters.Context = new(usualContext)
	}
	if got := f.listUncovered(); !slices.Equal(got, []string{"gpu-1 " + string(proto.UncoveredContext)}) {
		t.Errorf("not covered are %q", got)
	}
}

func TestAnAgentWasLastSeenWhenItLastSpoke(t *testing.T) {
	l := newLeader()
	online := agentsOf(proto.OriginMeasured, "580", 0, 1)
	online[0].SeenUnixMS = 1
	l.audit(online, nil)
	want := l.now
	l.now = l.now.Add(3 * time.Minute) // NATS is down, and then lists the same announcement again
	l.audit(online, nil)
	if got := l.audit(nil, nil)[idOf(0)]; !got.Missing || !got.Seen.Equal(want) {
		t.Errorf("it was last seen at %s, want %s", got.Seen, want)
	}
}

func TestAGPUThatDiffersOnlyFromOfflineOnesSaysSo(t *testing.T) {
	for gpus, want := range map[string]string{"B! B! a= a= a=": OthersAreOffline, "B? A=": NoMajority} {
		if why := Judge(fleetOf(t, gpus).View)[idOf(0)].Why; !strings.HasSuffix(why, want) {
			t.Errorf("%s: %s", gpus, why)
		}
	}
}
