//go:build long

package coordinator

import (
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
