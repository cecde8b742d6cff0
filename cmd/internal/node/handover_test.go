package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// faultyCluster has three members, which lack some services at a time since its start.
type faultyCluster struct {
	began   time.Time
	lacking func(id string, at time.Duration) []string
	leaders []string
}

type faultyMember struct {
	*faultyCluster
	id string
}

func (m faultyMember) lacks(context.Context) []string { return m.lacking(m.id, time.Since(m.began)) }

func (m faultyMember) IsLeader() bool { return m.leaders[len(m.leaders)-1] == m.id }

func (m faultyMember) Successors(ctx context.Context) map[string][]string {
	found := map[string][]string{}
	for _, id := range []string{"a", "b", "c"} {
		lacks := faultyMember{m.faultyCluster, id}.lacks(ctx)
		found[id] = lists.Keep(allServices(), func(service string) bool { return !slices.Contains(lacks, service) })
	}
	delete(found, m.id)
	return found
}

func (m faultyMember) TransferTo(_ context.Context, id string) error {
	m.leaders = append(m.leaders, id)
	return nil
}

// leadersOfAnHour returns who leads, in order.
func leadersOfAnHour(t *testing.T, lacking func(id string, at time.Duration) []string) (leaders []string) {
	synctest.Test(t, func(t *testing.T) {
		c := &faultyCluster{began: time.Now(), lacking: lacking, leaders: []string{"a"}}
		handovers := lists.Map([]string{"a", "b", "c"}, func(id string) *handover {
			member := faultyMember{c, id}
			return newHandover(member, member.lacks, slog.New(slog.DiscardHandler))
		})
		for tick := time.Tick(lookEvery); time.Since(c.began) < time.Hour; <-tick {
			for _, h := range handovers {
				h.look(t.Context())
			}
		}
		leaders = c.leaders
	})
	return leaders
}

func TestLeadershipMovesOnlyToAMemberThatIsBetterOff(t *testing.T) {
	queue := []string{serviceQueue}
	store := []string{serviceStore}
	for name, c := range map[string]struct {
		lacks map[string][]string
		want  []string
	}{
		"all is well":           {nil, []string{"a"}},
		"only the leader":       {map[string][]string{"a": queue}, []string{"a", "b"}},
		"two of three":          {map[string][]string{"a": store, "b": store}, []string{"a", "c"}},
		"all of them":           {map[string][]string{"a": queue, "b": queue, "c": queue}, []string{"a"}},
		"the queue counts more": {map[string][]string{"a": queue, "b": store, "c": store}, []string{"a", "b"}},
		"the store counts less": {map[string][]string{"a": store, "b": queue, "c": queue}, []string{"a"}},
		"the leader lacks more": {
			map[string][]string{"a": allServices(), "b": store, "c": store}, []string{"a", "b"},
		},
	} {
		got := leadersOfAnHour(t, func(id string, _ time.Duration) []string { return c.lacks[id] })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the leaders are %v, want %v", name, got, c.want)
		}
	}
}

func TestLeaderThatIsLastToReconnectStays(t *testing.T) {
	got := leadersOfAnHour(t, func(id string, at time.Duration) []string {
		if at < 5*time.Minute || (id == "a" && at < 5*time.Minute+8*time.Second) {
			return []string{serviceQueue}
		}
		return nil
	})
	if len(got) != 1 {
		t.Errorf("the leaders are %v", got)
	}
}

func TestFaultThatGoesRoundMovesTheLeadershipLessAndLess(t *testing.T) {
	const turn = 20 * time.Second
	got := leadersOfAnHour(t, func(id string, at time.Duration) []string {
		if id == []string{"a", "b", "c"}[at/turn%3] {
			return []string{serviceStore}
		}
		return nil
	})
	if len(got) < 2 || len(got) > 30 {
		t.Errorf("the fault moved %d times, and the leadership %d times", time.Hour/turn, len(got)-1)
	}
}

// stuckLeader is a member whose transfers all fail.
type stuckLeader struct {
	faultyMember
	tries []string
}

func (m *stuckLeader) TransferTo(_ context.Context, id string) error {
	m.tries = append(m.tries, fmt.Sprint(id, " at ", time.Since(m.began)))
	return errors.New("leadership transfer timeout")
}

func TestFailedHandoverIsTriedAgainWithGrowingPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lacking := func(id string, _ time.Duration) []string { return map[string][]string{"a": {serviceQueue}}[id] }
		c := &faultyCluster{began: time.Now(), lacking: lacking, leaders: []string{"a"}}
		leader := &stuckLeader{faultyMember: faultyMember{c, "a"}}
		ctx, cancel := context.WithTimeout(t.Context(), 35*time.Minute)
		defer cancel()
		newHandover(leader, leader.lacks, slog.New(slog.DiscardHandler)).run(ctx) //nolint:errcheck // it ends with ctx
		want := []string{"b at 15s", "c at 25s", "b at 45s", "c at 1m25s", "b at 2m45s", "c at 5m25s", "b at 10m45s",
			"c at 20m45s", "b at 30m45s"}
		if !slices.Equal(leader.tries, want) {
			t.Errorf("the tries are %q, want %q", leader.tries, want)
		}
	})
}
