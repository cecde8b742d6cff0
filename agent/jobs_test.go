package agent_test

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

const script = proto.Part("file job.py")

// jobCard is a card whose job has files.
type jobCard struct {
	*card
	files proto.Parts // guarded by the fleet's mutex
}

func (c *jobCard) ReadParts(proto.Workload, []proto.Part) (proto.Parts, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.files), true
}

func (c *jobCard) write(part proto.Part, value string) { c.set(func(*card) { c.files[part] = value }) }

// startWithJob starts an agent whose script has the digest "a". Each run calls during, which returns what it touched.
func (f *fleet) startWithJob(during func(*jobCard) []proto.Part) (*jobCard, *running) {
	c := &jobCard{f.card, proto.Parts{script: "a"}}
	c.run = func(_ context.Context, task proto.Task) (probe.Observation, error) {
		seen := passed(task)
		seen.Touched = during(c)
		seen.Rewritten = seen.Touched
		seen.LeftOut = map[string]string{}
		parts, _ := c.ReadParts(task.Cell.Workload, nil)
		seen.Evidence.Manifest = &proto.Manifest{Parts: parts}
		return seen, nil
	}
	deps := f.deps()
	deps.Prober = c
	a := f.start(deps)
	f.wait()
	return c, a
}

func untouched(*jobCard) []proto.Part { return nil }

func (f *fleet) order(c proto.Control) {
	f.Helper()
	if err := f.queue.Tell(f.Context(), f.card.says.Pool(), c); err != nil {
		f.Fatal(err)
	}
	f.wait()
}

// watchJob tells the agent of the copy "first", whose script has the digest "a".
func (f *fleet) watchJob() proto.JobID {
	w := proto.Workload{Name: "esmfold"}
	first := proto.JobCopy{ID: "first", Parts: proto.Parts{script: "a"}, HasRun: true}
	watch := proto.JobWatch{Job: w.JobID(proto.OriginSimulated), Workload: w, Revision: 1}
	watch.Copies = []proto.JobCopy{first}
	f.order(proto.Control{Jobs: []proto.JobWatch{watch}})
	return watch.Job
}

func TestAnEditIsAnnouncedWithinAMinuteOrOnRequest(t *testing.T) {
	inFleet(t, func(f *fleet) {
		c, a := f.startWithJob(untouched)
		id := f.watchJob()
		if state := f.says().Jobs[id]; state.Copy != "first" {
			t.Errorf("at first it announces %+v", state)
		}
		c.write(script, "b")
		f.pass(30 * time.Second)
		if state := f.says().Jobs[id]; state.Base != "first" || state.Changed[script] != "b" {
			t.Errorf("after an edit it announces %+v", state)
		}
		c.write(script, "a")
		f.order(proto.Control{Look: 7})
		if says := f.says(); says.Jobs[id].Copy != "first" || says.Looked != 7 || len(f.ran()) > 0 {
			t.Errorf("after a rollback it announces %+v, and has run %v", says, f.ran())
		}
		a.stop()
	})
}

func TestAnEditedJobRunsOnlyAsASpotCheck(t *testing.T) {
	inFleet(t, func(f *fleet) {
		c, a := f.startWithJob(untouched)
		id := f.watchJob()
		c.write(script, "b")
		f.publish(f.task(1, proto.TaskProbe))
		if r := f.report(); r.Outcome != proto.OutcomeWrongStack {
			t.Errorf("a task just after the edit: %s", r.Outcome)
		}
		f.publish(f.task(2, proto.TaskProbe))
		f.pass(time.Minute)
		f.lies(1)
		check := f.task(3, proto.TaskRecord)
		check.SpotCheck = true
		f.order(proto.Control{Runs: []proto.DirectRun{{Task: check, Agents: []proto.AgentID{f.says().ID}}}})
		e := f.report().Evidence
		if e.Copy != f.says().Jobs[id].Copy || e.Allocations == "" || e.Trace != nil {
			t.Errorf("the spot check: %+v", e)
		}
		if !slices.Equal(f.ran(), []proto.TaskID{check.ID}) {
			t.Errorf("it ran %v", f.ran())
		}
		a.stop()
	})
}

func TestARunDuringWhichTheScriptIsEditedDoesNotCount(t *testing.T) {
	inFleet(t, func(f *fleet) {
		_, a := f.startWithJob(func(c *jobCard) []proto.Part {
			if len(f.ran()) > 1 {
				return nil
			}
			c.write(script, "b")
			return []proto.Part{script}
		})
		f.publish(f.task(1, proto.TaskRecord))
		if r := f.report(); r.Outcome != proto.OutcomePass || len(f.ran()) != 2 {
			t.Errorf("%s after %d runs", r.Outcome, len(f.ran()))
		}
		a.stop()
	})
}

func TestAFileThatChangesInEveryRunIsLeftOutAndListed(t *testing.T) {
	const made = proto.Part("file made.yaml")
	inFleet(t, func(f *fleet) {
		_, a := f.startWithJob(func(c *jobCard) []proto.Part {
			c.write(made, string(rune('a'+len(f.ran()))))
			return []proto.Part{made}
		})
		f.publish(f.task(1, proto.TaskRecord))
		f.report()
		f.publish(f.task(2, proto.TaskRecord))
		manifest := f.report().Evidence.Manifest
		if len(manifest.Parts) != 1 || len(manifest.Outputs) > 0 || len(f.ran()) != 3 {
			t.Errorf("%+v after %d runs", manifest, len(f.ran()))
		}
		list, err := os.ReadFile(filepath.Join(f.workDir, "left-out", "esmfold.txt"))
		if string(list) != "\"made.yaml\"\tdiffers in each run\n" {
			t.Errorf("the list is %q, %v", list, err)
		}
		a.stop()
	})
}

func TestSettingsThatAWrapperWritesForEachCellRaiseNoAlarm(t *testing.T) {
	const made = proto.Part("file made.yaml")
	inFleet(t, func(f *fleet) {
		value := "for the first cell"
		running := make(chan struct{}, 1)
		c, a := f.startWithJob(func(c *jobCard) []proto.Part {
			c.write(made, value)
			<-running
			return []proto.Part{made}
		})
		c.write(made, value)
		w := proto.Workload{Name: "esmfold"}
		watch := proto.JobWatch{Job: w.JobID(proto.OriginSimulated), Workload: w, Revision: 1}
		watch.Copies = []proto.JobCopy{{ID: "first", Parts: proto.Parts{script: "a", made: value}, HasRun: true}}
		f.order(proto.Control{Jobs: []proto.JobWatch{watch}})
		running <- struct{}{}
		f.publish(f.task(1, proto.TaskRecord))
		f.report()
		value = "for the second cell"
		f.publish(f.task(2, proto.TaskRecord))
		f.pass(time.Minute)
		during := f.says().Jobs[watch.Job]
		running <- struct{}{}
		f.wait()
		outputs := f.report().Evidence.Manifest.Outputs
		f.pass(time.Minute)
		after := f.says().Jobs[watch.Job]
		if during.Copy != "first" || after.Copy != "first" || !slices.Equal(outputs, []proto.Part{made}) {
			t.Errorf("it announces %+v during the run and %+v after it; the outputs are %q", during, after, outputs)
		}
		a.stop()
	})
}

func TestAWrappersSettingsBecomeAnOutputBeforeTheJobIsWatched(t *testing.T) {
	const made = proto.Part("file made.yaml")
	inFleet(t, func(f *fleet) {
		value := "for the first cell"
		_, a := f.startWithJob(func(c *jobCard) []proto.Part {
			c.write(made, value)
			return []proto.Part{made}
		})
		f.publish(f.task(1, proto.TaskRecord))
		f.report()
		value = "for the second cell"
		f.publish(f.task(2, proto.TaskRecord))
		if outputs := f.report().Evidence.Manifest.Outputs; len(outputs) != 1 || len(f.ran()) != 3 {
			t.Errorf("the outputs are %q after %d runs", outputs, len(f.ran()))
		}
		a.stop()
	})
}
