package recommend

import (
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// The built-in data is the memory models and the H200 measurements in the binary. An answer from it has one part.

// tf32Variable forbids TF32 if it is 0. In a real run of ESMFold, that changed no amount of memory.
const tf32Variable = "NVIDIA_TF32_OVERRIDE"

// Model returns the built-in memory model of a question's workload. It is nil if there is none, or if the source is a
// fleet.
func (s *Source) Model(q answer.Question) *workloads.Model {
	if !s.IsBuiltIn {
		return nil
	}
	m, _ := openModel(q)
	return m
}

// openModel returns the memory model for a question's workload, parameters and variables. The error is a
// *answer.Refusal.
func openModel(q answer.Question) (*workloads.Model, error) {
	m, err := workloads.Open(q.Workload, q.Params)
	if err != nil {
		return nil, answer.Refusef(answer.NotCovered, "%v", err)
	}
	env := proto.Cell{Env: q.Env}.ProgramEnv()
	if value, isSet := env[workloads.WorkspaceVariable]; isSet {
		m, err = m.WithWorkspaceConfig(value)
		if err != nil {
			return nil, answer.Refusef(answer.NotCovered, "%v", err)
		}
		delete(env, workloads.WorkspaceVariable)
	}
	if q.Workload == workloads.ESMFold && env[tf32Variable] == "0" {
		delete(env, tf32Variable)
	}
	if len(env) > 0 {
		return nil, answer.Refusef(answer.NotCovered, "the built-in data does not cover %s, only the allocator's own "+
			"settings and %s: leave it out, or measure your job with fleetctl measure",
			proto.EnvString(env), workloads.WorkspaceVariable)
	}
	return m, nil
}

func (s *Source) matchBuiltIn(q answer.Question) (*openQuestion, error) {
	measured := q
	if parts.IsDriverList(q.Driver) { // the built-in data has only one driver
		measured.Driver = ""
	}
	if q.Origin != proto.OriginMeasured {
		if _, err := s.Match(measured); err != nil {
			return nil, err
		}
	}
	m, err := openModel(q)
	if err != nil {
		return nil, err
	}
	measured.Params = m.Params
	table, place, err := s.findMeasured(measured)
	if err != nil {
		table, place, err = s.lendMeasured(measured, m)
	}
	if err != nil {
		return nil, err
	}
	place.BuiltIn = m
	place.IsOnMeasuredGPU = q.GPU != ""
	if parts.IsDriverList(q.Driver) && q.Driver != answer.AllDrivers {
		place.Borrowed = strings.TrimSpace(place.Borrowed + " " + q.Driver)
	}
	return s.openAlone(q, table, place)
}

// openAlone returns a question whose only part is one table.
func (s *Source) openAlone(q answer.Question, table *facts.Table, place boundary.Placement) (*openQuestion, error) {
	var err error
	oq := &openQuestion{source: s, question: q}
	oq.parts = s.List(parts.Scope{
		Drivers: []parts.Driver{{Version: table.Group.Driver}},
		Results: []parts.Results{{Table: table}},
	})
	oq.main, err = boundary.Open(s.Fleet, s.Fleet.Open(table, oq.settings()), q, place, s.Tools)
	oq.opened.Store(openedKey{table, parts.Key{Table: table}}, oq.main)
	return oq, err
}

// findMeasured returns the built-in measurements of a job, even if they were not made on its GPU and driver.
func (s *Source) findMeasured(q answer.Question) (*facts.Table, boundary.Placement, error) {
	match, err := s.Match(q)
	if err == nil && !match.NamesSeveralDrivers {
		return match.Main, boundary.Placement{}, nil
	}
	anywhere := q
	anywhere.GPU = ""
	anywhere.Driver = ""
	match, err = s.Match(anywhere)
	isOtherModel := q.GPU != "" && !parts.NamesGPU(q.GPU, match.GPU)
	return match.Main, boundary.Placement{Borrowed: describeStack(q), IsOtherModel: isOtherModel}, err
}

func describeStack(q answer.Question) string { return strings.TrimSpace(q.GPU + " " + q.Driver) }

// lendMeasured is for a workload that has a memory model but no measurements. It gets the GPU and the torch of
// ESMFold's, since all built-in models were recorded with those.
func (s *Source) lendMeasured(q answer.Question, m *workloads.Model) (*facts.Table, boundary.Placement, error) {
	lender := answer.Subject{Workload: workloads.ESMFold, GPU: q.GPU, Env: proto.Cell{Env: q.Env}.AllocatorEnv()}
	table, place, err := s.findMeasured(answer.Question{Subject: lender, Origin: q.Origin})
	if err != nil || !table.Summary.Outside.IsKnown() {
		return nil, place, answer.Refusef(answer.NotCovered, "the built-in data has no recording of %s", q.Workload)
	}
	if q.Driver != "" && (q.Driver != workloads.Driver || place.IsOtherModel) {
		place.Borrowed = describeStack(q)
	}
	group := proto.Group{
		Workload:  proto.Workload{Name: q.Workload, Params: m.Params},
		GPU:       table.Group.GPU,
		Driver:    workloads.Driver,
		ChunkSize: q.ChunkSize,
		Env:       q.Env,
	}
	return table.Lend(group, m.Weights(), m.Outside()), place, nil
}

// EstimateBoundary predicts a job's boundary with the built-in memory model, even if the source is a fleet. It returns
// 0 if the workload is not built in, or if the run cannot be replayed.
func (s *Source) EstimateBoundary(q answer.Question) proto.Bytes {
	m, err := workloads.Open(q.Workload, q.Params)
	if err != nil {
		return 0
	}
	workload := proto.Workload{Name: q.Workload, Params: q.Params}
	empty := facts.EmptyTable(q.Origin, proto.Group{
		Workload:  workload,
		GPU:       q.GPU,
		Driver:    q.Driver,
		ChunkSize: q.ChunkSize,
	})
	known := s.OpenOwn(empty, facts.Settings{Env: q.Env, Kind: q.Kind})
	settings, _ := models.ReadSettings(known, false) // the defaults, if they cannot be simulated
	request := models.Request{Size: facts.Size{SeqLen: q.SeqLen, Batch: q.Batch}}
	p, _ := models.Open(known, settings, s.Tools).ReplayBuiltIn(m, request, 0)
	return p.Boundary.Boundary
}
