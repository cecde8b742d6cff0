package evidence

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// tf32Variable forbids TF32 if it is 0. In a real run of ESMFold, that changed no amount of memory.
const tf32Variable = "NVIDIA_TF32_OVERRIDE"

// openBuiltIn returns the built-in memory model for a question's workload, parameters and variables. The error is a
// *answer.Refusal.
func openBuiltIn(q answer.Question) (*workloads.Model, error) {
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
