//go:build long

package toyfleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestASubmissionNamesAnAgentThatDidNotCheckItsFiles(t *testing.T) {
	t.Parallel()
	r, _ := newJobRig(t, NewCardMemory(), "")
	source := r.Replica.View().Sweeps[r.Submit(false, "")].Source
	r.Wait(time.Second)
	r.GPUs[1].Job.stuck = true
	reply, err := r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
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
	r := NewRig(t, NewCardMemory(), SameDriver(4)...)
	r.Install(SmallScript)
	var lengths []string
	for length := 64; length < 94; length++ {
		lengths = append(lengths, fmt.Sprint(length))
	}
	const settings = "env: [{}, {PYTORCH_CUDA_ALLOC_CONF: 'expandable_segments:True'}]"
	r.SubmitPolicy("seq_len: ["+strings.Join(lengths, ", ")+"], driver: installed, "+settings, Uncertified)
	r.Settle()
	r.takeRuns()
	before := r.Replica.View()
	r.Install(SmallScript + "# tidied")
	r.RestLong()
	r.wantUntouched(before)
	r.wantWarning(80, "")
	if ran := r.takeRuns(); len(ran) != 60 {
		t.Errorf("the comment cost %d runs", len(ran))
	}
	r.Install(LargeScript + OnlyAt(80))
	r.follow(AtLengths(80)...)
}
