package child

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestOnlyTheRecordingsOfAUsersJobHaveSteps(t *testing.T) {
	code := t.TempDir()
	libraries := t.TempDir()
	installTransformers(t, libraries, "1.0")
	writeFiles(t, code, map[string]string{"job.py": "import torch; weights = torch.hold(20)"})
	command := taskOf("fold")
	command.Cell.Workload.Params = map[string]string{proto.ParamCommand: "python job.py"}
	forCommands := newJobProber(t, code, libraries)

	idle := t.TempDir()
	writeFiles(t, idle, map[string]string{"torch.py": idleTorch, "own.py": "def fold(run): pass"})
	forFunctions := newJobProber(t, idle, idle+":"+libraries)

	for p, task := range map[*Prober]proto.Task{forCommands: command, forFunctions: taskOf("own:fold")} {
		for kind, quota := range map[proto.TaskKind]proto.Bytes{proto.TaskRecord: 0, proto.TaskProbe: proto.GiB} {
			task.Kind = kind
			task.Quota = quota
			seen, err := p.Run(t.Context(), task)
			hasSteps := seen.Evidence.Steps != nil
			if err != nil || seen.Evidence.Phase != "done" || hasSteps != (kind == proto.TaskRecord) {
				t.Errorf("the %s of %s gave %+v, %v", kind, task.Cell.Workload.Name, seen.Evidence, err)
			}
		}
	}
}
