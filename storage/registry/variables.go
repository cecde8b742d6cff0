package registry

import (
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// IgnoredVariable returns a variable of the cell that may not have been in force in its runs, or "". Agents before
// 0.8.0 set the variables of ESMFold and of workload functions only after torch and transformers were imported.
func (r *Record) IgnoredVariable() string {
	name := findImportVariable(r.Cell)
	if name == "" {
		return ""
	}
	for _, run := range r.Runs {
		isReplay := r.Key.Origin == proto.OriginSimulated && run.Stack.GPUKind() != proto.GPUVirtual
		if run.Copy == "" && run.Outcome.Verdict() == proto.VerdictPass && !isReplay {
			return name
		}
	}
	return ""
}

// findImportVariable returns a variable of a cell that belongs to a library which such an agent had imported, or "".
func findImportVariable(cell proto.Cell) string {
	if len(cell.Env) == 0 {
		return ""
	}
	_, isCommand := cell.Workload.Command()
	hadNewInterpreter := strings.Contains(proto.EnvString(cell.Env), "backend:")
	if isCommand || hadNewInterpreter {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(cell.ProgramEnv())) {
		for _, library := range []string{"TORCH", "PYTORCH", "TRITON", "TRANSFORMERS", "HF_"} {
			if strings.HasPrefix(name, library) {
				return name
			}
		}
	}
	return ""
}
