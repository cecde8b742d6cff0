//go:build long

package main

import (
	"strings"
	"testing"
)

func TestVary(t *testing.T) {
	// A tensor of 20n pins a freed block of 400n, which expandable segments can reuse.
	const fragmenting = "a = torch.hold(400 * n)\ndel a\nb = torch.hold(20 * n)\nc = torch.hold(500 * n)\n"
	// The first run at each size compiles, and later ones need 100n more.
	const compiling = linearJob + `import os, types
warm = os.path.exists(f"cache{n}")
open(f"cache{n}", "w").close()
sys.modules["torch._dynamo.utils"] = types.SimpleNamespace(counters={"inductor": {"fxgraph_cache_hit" if warm else "fxgraph_cache_miss": 1}})
if warm: c = torch.hold(100 * n)`
	for name, c := range map[string]struct {
		script, flags string
		code          int
		want          []string
	}{
		"batch":                {linearJob, "--vary batch=6,2,4", 0, []string{"largest batch 45 on", "+0.0 % on batch 6", "-- python3 train.py 45 'a b'", "32 GB"}},
		"length":               {"a = torch.hold(2 * n * n)", "--vary seq_len=10,12,14", 0, []string{"largest length 107 on"}},
		"a better setting":     {fragmenting, "--vary batch=2,4", 0, []string{"largest batch 25 on", "batch 44 with PYTORCH_CUDA_ALLOC_CONF=", "error not measured"}},
		"too large for here":   {linearJob, "--vary batch=2,4,100,120", 0, []string{"100 ran out of memory", "batch 120 needs 61952 MiB", "80 GB"}},
		"certified":            {linearJob, "--vary batch=2,4 --certify --cap 10000MiB", 0, []string{"largest batch 19 on", "batch 19 passed", "--cap 10000MiB"}},
		"prediction too high":  {linearJob + "if n > 10: c = torch.hold(2000)", "--vary batch=2,4 --certify --cap 10000MiB", 0, []string{"largest batch 15 on", "the predicted batch 19 did not pass"}},
		"another limit":        {linearJob + "assert n <= 17, 'too many'", "--vary batch=2,4 --certify --cap 10000MiB", 0, []string{"largest batch 17 on", "too many"}},
		"one run above":        {fragmenting, "--vary batch=2,4 --certify", 0, []string{"batch 25 passed; 26 ran out of memory"}},
		"torch.compile":        {compiling, "--vary batch=2,4 --certify --cap 10000MiB", 0, []string{"largest batch 16 on", "recording batch 4 again"}},
		"a named card":         {linearJob, "--vary batch=2,4 --gpu T4", 0, []string{"largest batch 26 on T4"}},
		"a larger card":        {linearJob, "--vary batch=2,4 --certify --card-memory 80GiB", 0, []string{"(estimate)", "certified no: this machine's GPU has only"}},
		"the second GPU grows": {"a = torch.hold(5000)\nb = torch.hold(500 * n, 1)", "--vary batch=2,4", 0, []string{"largest batch 46 on"}},
		"nothing fits":         {linearJob, "--vary batch=2,4 --cap 500MiB", 3, []string{"largest batch none", "trace top"}},
		"value is ignored":     {"", "--vary batch=2,4", 2, []string{"no allocation changes with the batch"}},
		"length is ignored":    {"", "--vary seq_len=10,20,30", 2, []string{"no allocation changes with the length"}},
		"random sizes":         {"a = torch.hold({2: 900, 4: 100, 6: 500}[n])", "--vary batch=2,4,6", 2, []string{"do not follow"}},
		"unforeseen failure":   {linearJob + "if n > 4: c = torch.hold(30000)", "--vary batch=2,4,6", 2, []string{"batch 6 ran out of memory, although"}},
		"first run too large":  {linearJob, "--vary batch=100,200", 1, []string{"batch 100: the job ran out of memory"}},
		"job fails":            {"sys.exit(7)", "--vary batch=2,4", 7, []string{"batch 2: the job failed"}},
		"no placeholder":       {"", "--vary seq_len=2,4", 2, []string{"does not contain {seq_len}"}},
		"one value":            {"", "--vary batch=2,2", 2, []string{"different values"}},
		"not a number":         {"", "--vary batch=2,x", 2, []string{"must be an integer"}},
		"unknown variable":     {"", "--vary size=2,4", 2, []string{"batch or seq_len"}},
	} {
		t.Run(name, func(t *testing.T) {
			code, _, screen := varyScript(t, c.script, c.flags)
			for _, want := range c.want {
				if code != c.code || !strings.Contains(screen, want) {
					t.Fatalf("exit %d, want %d and %q in\n%s", code, c.code, want, screen)
				}
			}
		})
	}
}
