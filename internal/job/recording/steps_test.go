package recording

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// These jobs have fixed inputs, and were recorded on virtual cards with torch 2.15 and 2.16.
func TestStepsOfRecordedJobs(t *testing.T) {
	for name, steps := range map[string]int{
		"sequential":    1,  // one pass through a Sequential of twelve equal blocks, with gradients
		"script_layers": 1,  // the script loops over twelve blocks without gradients, and keeps their results
		"resident":      11, // a Sequential on slices of one tensor, with no allocation between the calls
		"checkpointing": 7,  // reentrant and other checkpoints, and a loss module
		"evaluation":    27, // three epochs of five training and four evaluation batches, the last ones smaller
		"gan":           12, // six rounds of two optimizers
		"own_decoding":  16, // GPT-2 with a growing cache
		"sampling":      10, // a scheduler's loop, and then a decoder
		"leak":          10, // total += net(x).mean()
	} {
		res := analyze(t, read(t, "testdata/steps/"+name+".parquet"))
		if res.Steps != steps || res.Cap > res.Least()+res.Least()/100*3 || (res.Growth != nil) != (name == "leak") {
			t.Errorf("%s: %d steps, boundary %s, cap %s, %q", name, res.Steps, res.Least(), res.Cap, res.Warnings)
		}
		if g := res.Growth; g != nil && (g.Line != "/srv/job/leak.py:5" || g.BytesPerStep/proto.MiB != 296) {
			t.Errorf("%s: %s", name, g)
		}
	}
}

// This job is one pass through functions, and keeps each layer's result.
func TestGrowthSaysWhenItsStepsAreGuessed(t *testing.T) {
	if g := analyze(t, read(t, "testdata/steps/functional.parquet")).Growth; g != nil && !strings.Contains(g.String(), "are a guess") {
		t.Error(g)
	}
}
