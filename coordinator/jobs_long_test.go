//go:build long

package coordinator

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

func TestASubmissionNamesAnAgentThatDidNotCheckItsFiles(t *testing.T) {
	t.Parallel()
	r, _ := newJobRig(t, newCardMemory(), "")
	source := r.replica.View().Sweeps[r.submit(false, "")].Source
	r.wait(time.Second)
	r.gpus[1].job.stuck = true
	reply, err := r.c.Submit(t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.must(err)
	if len(reply.Notices) != 1 || !strings.Contains(reply.Notices[0].Message, "did not check the job's files") {
		t.Fatalf("the notices are %+v", reply.Notices)
	}
	if notice := reply.Notices[0].Message; strings.Contains(notice, "more") {
		t.Errorf("only one agent is late: %s", notice)
	}
}

// Most of these cells were predicted and have no recording to compare with.
func TestACommentCostsOneRunForEachOf60Cells(t *testing.T) {
	t.Parallel()
	r := newRig(t, newCardMemory(), sameDriver(4)...)
	r.install(smallScript)
	var lengths []string
	for length := 64; length < 94; length++ {
		lengths = append(lengths, fmt.Sprint(length))
	}
	const settings = "env: [{}, {PYTORCH_CUDA_ALLOC_CONF: 'expandable_segments:True'}]"
	r.submitPolicy("seq_len: ["+strings.Join(lengths, ", ")+"], driver: installed, "+settings, uncertified)
	r.settle()
	r.takeRuns()
	before := r.replica.View()
	r.install(smallScript + "# tidied")
	r.restLong()
	r.wantUntouched(before)
	r.wantWarning(80, "")
	if ran := r.takeRuns(); len(ran) != 60 {
		t.Errorf("the comment cost %d runs", len(ran))
	}
	r.install(largeScript + onlyAt(80))
	r.follow(atLengths(80)...)
}
