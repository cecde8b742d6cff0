package apiserver_test

import (
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// movingFleet is a cluster whose GPUs change their drivers, with a leader that judges after each step.
type movingFleet struct {
	*cluster
	client *api.Client
	term   *rollout.Term
}

func newMovingFleet(t *testing.T, drivers ...string) movingFleet {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	for _, member := range c.machine.View().Members {
		member.CommandVersion = registry.NewestCommandVersion()
		c.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	}
	log := slog.New(slog.DiscardHandler)
	panics, _ := recovery.New(log, prometheus.NewRegistry())
	r, err := rollout.New(rollout.Deps{Registry: replica{c, "n1"}, Panics: panics, Log: log, Metrics: prometheus.NewRegistry(), Now: time.Now,
		Online: func() []proto.AgentInfo { return inventory.List(c.machine.View(), nil, nil, time.Now()) }})
	if err != nil {
		t.Fatal(err)
	}
	f := movingFleet{c, client, r.Begin()}
	for i, driver := range drivers {
		f.install(driver, i)
	}
	return f
}

func (f movingFleet) install(driver string, gpus ...int) {
	f.Helper()
	for _, i := range gpus {
		s := registry.Sighting{ID: proto.AgentID(fmt.Sprint("node-", i)), Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: card, Driver: driver}, Seen: time.Now()}
		if known := f.machine.View().Inventory.GPUs[s.ID]; known != nil {
			s.From = known.Stack
		}
		f.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{s}}})
	}
	f.lead()
}

func (f movingFleet) sweep(driver string, gib proto.Bytes) {
	f.Helper()
	f.sweepOn(proto.MatrixID("on-"+driver), false, swept{card, driver, gib * proto.GiB})
	f.lead()
}

// rollOut installs a driver on some GPUs, and sweeps it.
func (f movingFleet) rollOut(driver string, gib proto.Bytes, gpus ...int) {
	f.Helper()
	f.install(driver, gpus...)
	f.sweep(driver, gib)
}

func (f movingFleet) lead() {
	f.Helper()
	if err := f.term.Judge(f.Context()); err != nil {
		f.Fatal(err)
	}
}

func (f movingFleet) acknowledge(driver string) {
	f.Helper()
	if _, err := f.client.Acknowledge(f.Context(), proto.MatrixID("on-"+driver)); err != nil {
		f.Fatal(err)
	}
	f.lead()
}

// want checks the list of rollouts, the newest first.
func (f movingFleet) want(want ...string) {
	f.Helper()
	list, err := f.client.Rollouts(f.Context())
	var got []string
	for _, r := range list.Rollouts {
		state := "closed"
		if r.Open {
			state = "open"
		} else if r.RolledBack && strings.HasPrefix(r.Conclusion, "Rolled back") {
			state = "rolled back"
		}
		got = append(got, fmt.Sprintf("%s>%s %s", r.BeforeDriver, r.Driver, state))
	}
	if err != nil || !slices.Equal(got, want) {
		f.Errorf("the rollouts are %q, want %q: %v", got, want, err)
	}
}

func TestARollbackClosesARolloutAndASecondAttemptOpensIt(t *testing.T) {
	f := newMovingFleet(t, "580", "580", "580")
	f.sweep("580", 7)
	f.rollOut("590", 8, 0, 1)
	found, err := f.client.Health(t.Context())
	if err != nil || !slices.ContainsFunc(found.Findings, func(f api.Finding) bool { return f.Kind == health.RolloutOpen }) {
		t.Errorf("the open rollout is not among %v: %v", found.Findings, err)
	}
	f.install("580", 0)
	f.want("580>590 open")
	f.install("580", 1)
	f.want("580>590 rolled back")
	if d, err := f.client.CompareSweeps(t.Context(), url.Values{"after": {"on-590"}}); err != nil || !d.Report.RolledBack || d.Report.Action != "change" {
		t.Errorf("%+v, %v", d.Report.Lead, err)
	}
	f.acknowledge("590") // after the rollback
	f.install("590", 2)
	f.want("580>590 open")
	f.acknowledge("590") // before the next one
	f.install("590", 0)
	f.install("580", 2)
	f.want("580>590 closed")
	acknowledged := f.machine.View().Sweeps["on-590"].Rollout.Acknowledged.At
	f.install("580", 0)
	f.install("590", 1)
	f.want("580>590 open")
	if at := f.machine.View().Sweeps["on-590"].Rollout.Acknowledged.At; !at.Equal(acknowledged) {
		t.Errorf("the time of the acknowledgement went from %v to %v", acknowledged, at)
	}
}

func TestADriverIsComparedWithTheOneThatItsGPUsCameFrom(t *testing.T) {
	f := newMovingFleet(t, "580", "580", "560", "560", "560")
	f.sweep("560", 9)
	f.sweep("580", 7)
	f.rollOut("570", 8, 0)
	f.want("580>570 open", "560>580 closed")
}

func TestGoingOnToAThirdDriverIsNoRollback(t *testing.T) {
	f := newMovingFleet(t, "570", "570")
	f.sweep("570", 7)
	f.rollOut("580", 8, 0, 1)
	f.install("590", 0, 1)
	f.want("570>580 open")
	f.sweep("590", 8)
	f.want("580>590 closed", "570>580 open") // nothing else tells of the increase
	f.acknowledge("580")
	f.want("580>590 closed", "570>580 closed")
}

func TestATrialDriverThatIsReplacedIsNoBaseline(t *testing.T) {
	f := newMovingFleet(t, "570", "570", "570")
	f.sweep("570", 7)
	f.rollOut("580", 9, 0)
	f.rollOut("590", 8, 0)
	f.want("570>590 open", "570>580 rolled back")
}

func TestGoingBackToADriverThatNeedsMoreOpensARollout(t *testing.T) {
	f := newMovingFleet(t, "570", "570")
	f.sweep("570", 8)
	for range 2 {
		f.install("580", 0, 1)
		if f.machine.View().Sweeps["on-580"] == nil {
			f.sweep("580", 7)
		}
		f.want("570>580 closed")
		f.install("570", 0)
		f.want("580>570 open", "570>580 closed")
		f.acknowledge("570")
		f.install("570", 1)
		f.want("580>570 closed", "570>580 rolled back")
	}
}
