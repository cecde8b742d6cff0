package webhook

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

func TestCommandThatUndoesTheCapIsNamed(t *testing.T) {
	const (
		hook     = `{"name": "PYTHONPATH"}`
		split    = "PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:64"
		settings = `{"name": "PYTORCH_CUDA_ALLOC_CONF", "value": "max_split_size_mb:64"}`
	)
	for _, c := range []struct{ env, command, want string }{
		{"", "export " + split + "; python a.py", "PYTORCH_CUDA_ALLOC_CONF"},
		{settings, split + " python a.py", "PYTORCH_CUDA_ALLOC_CONF"},
		{settings + "," + hook, split + " python a.py", ""},
		{"", "unset A PYTORCH_ALLOC_CONF", "PYTORCH_ALLOC_CONF"},
		{"", `import os; os.environ["PYTORCH_ALLOC_CONF"] = "x"`, "PYTORCH_ALLOC_CONF"},
		{"", "true\n# export " + split + "\npython a.py", ""},
		{"", "env -i python a.py", "env -i"},
		{"", "sudo apt-get update && python a.py", ""},
		{"", "PYTHONPATH=/app python -I a.py", ""},
		{hook, "PYTHONPATH=/app python a.py; echo $PYTHONPATH", "replaces PYTHONPATH"},
		{hook, `export PYTHONPATH="$(dirname $0):${PYTHONPATH}"; python a.py -I`, ""},
		{hook, "export PYTHONPATH=/a${PYTHONPATH:+:${PYTHONPATH}}; PYTHONPATH+=:/b python a.py", ""},
		{hook, "PYTHONPATH='/a:$(PYTHONPATH)' python a.py", ""},
		{hook, "PYTHONPATH='/a:$PYTHONPATH' python a.py", "replaces PYTHONPATH"},
		{hook, "PYTHONPATH=$PYTHONPATH/src python a.py", "replaces PYTHONPATH"},
		{hook, "PYTHONPATH+=/src python a.py", "replaces PYTHONPATH"},
		{hook, `unset "PYTHONPATH"`, "PYTHONPATH"},
		{hook, `"$PYTHON" -I a.py`, "python -I"},
		{"", "sudo python3 a.py", "sudo"},
		{"", "sudo -u app fold", "sudo"},
		{"", "runuser -l app -c fold", "runuser"},
		{"", "export " + noCaching + "=1", "no cap holds"},
		{`{"name": "` + noCaching + `", "value": "1"}`, "fold", "no cap holds"},
		{hook, "env -u PYTHONPATH python a.py", "PYTHONPATH"},
		{hook, "python3.11 -X dev -uE a.py", "python -E"},
	} {
		const form = `{"name": "a", "command": ["sh", "-c"], "args": [%q], "env": [%s], %s}`
		out, _ := post(t, reviewOf(asking, fmt.Sprintf(form, c.command, c.env, oneGPU)))
		isFilled := strings.Contains(string(out.Patch), "/spec")
		if isFilled != (c.want == "") || !strings.Contains(fmt.Sprint(out.Warnings), c.want) {
			t.Errorf("%+v: %q", c, out.Warnings)
		}
	}
}

func TestOwnFractionIsComparedWithTheReserve(t *testing.T) {
	for _, c := range []struct {
		fraction string
		cardMiB  int64
		want     string
	}{{"0.25", 4000, ""}, {"0.2", 4000, "the job needs 0.25"}, {"0.5", 0, "is not checked"}} {
		var p pod
		p.Metadata.Annotations = map[string]string{kaiFraction: c.fraction}
		got := p.checkKAIFraction(jobspec.Spec{Pod: jobspec.Pod{Reserve: 1000, CardMiB: c.cardMiB}})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
