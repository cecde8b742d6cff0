package recording

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// These jobs have fixed inputs, and were recorded on a virtual H200 with torch 2.16.
func TestStepsOfRecordedJobs(t *testing.T) {
	for name, steps := range map[string]int{
		"sequential":    1,  // one pass through a Sequential of twelve equal blocks, with gradients
		"resident":      11, // a Sequential on slices of one tensor, with no allocation between the calls
		"checkpointing": 7,  // reentrant and other checkpoints, and a loss module
		"evaluation":    27, // three epochs of five training and four evaluation batches, the last ones smaller
		"gan":           12, // six rounds of two optimizers
		"own_decoding":  16, // GPT-2 with a growing cache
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
