package quota

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	matrixcmd "github.com/oomfleet/oomfleet/cmd/internal/cli/matrix"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

const measureFlag = "measure"

// measure has the fleet run a question's size, and waits until that is tested. inheritsVariables says that the answer
// is for a job with this shell's variables.
func (a *app) measure(ctx context.Context, q *request, inheritsVariables bool) error {
	if q.inputs.Lengths != nil {
		return exitcode.Usagef("--measure runs one input, so give it a single length, such as --seq-len %d", q.SeqLen)
	}
	if a.ChoosesBuiltIn() {
		return exitcode.Usagef("--measure needs a fleet: name yours with --server, or use fleetctl measure here")
	}
	client, err := a.Client()
	if err != nil {
		return err
	}

	// This first question only tells which of the shell's variables matter, so it need not have an answer.
	if inheritsVariables {
		ask := func() (api.Recommendation, error) { return client.Quota(ctx, q.Values()) }
		q.AskUnder(quotaflags.OwnEnvironment, ask) //nolint:errcheck // the submission fails too if the fleet is away
	}

	reply, err := cli.UntilLeader(ctx, func(ctx context.Context) (coordinator.SubmitReply, error) {
		return client.Measure(ctx, q.Values())
	})
	if cli.HasCode(err, api.CodeMethodNotAllowed) {
		return fmt.Errorf("this fleet is too old for --measure, so upgrade it or submit a matrix: %w", err)
	}
	if err != nil {
		return quotaflags.Explain(a.App, err)
	}

	err = matrixcmd.AwaitSizes(ctx, a.App, client, reply)
	if errors.Is(err, matrixcmd.ErrNoResult) && isTooLarge(ctx, client, q) {
		return nil // that is a result, and the answer has the remedies
	}
	return err
}

func isTooLarge(ctx context.Context, client *api.Client, q *request) bool {
	r, err := client.Quota(ctx, cli.WithEstimates(q.Values()))
	return cli.HasCode(err, answer.NothingFits) || (err == nil && r.OverCard())
}

// measureCommand returns the user's question with --measure, and with the flags of a change to the job, if any. It is
// empty where that would be the command which has just run, so that no advice leads back to itself.
func (q *request) measureCommand(changes string) string {
	if q.measure && changes == "" {
		return ""
	}
	return q.commandFor(q.command.CommandPath(), strings.TrimSpace(changes+" --"+measureFlag))
}

// chooseCommand returns the command that measures the job after some changes. ofFleet is the fleet's wording, which
// serves the commands that cannot measure themselves. It is empty if the fleet advises no run.
func (q *request) chooseCommand(ofFleet, changes string) string {
	if ofFleet == "" || q.command.Flags().Lookup(measureFlag) == nil {
		return cli.OneLine(ofFleet)
	}
	return q.measureCommand(changes)
}

// findMeasureCommand returns the command that measures the answer's own size, or "" if that would not help.
func (s *screen) findMeasureCommand() string {
	if s.r.Advice.Measure == nil {
		return ""
	}
	return s.q.chooseCommand(s.r.Advice.Measure.Command, "")
}

// findTestCommand is findMeasureCommand for a suggested change.
func (s *screen) findTestCommand(change answer.Alternative) string {
	return s.q.chooseCommand(change.MeasureCommand, change.Flags)
}

// writeMeasuring says how to get a trusted or a lower quota, if a run would give one.
func (s *screen) writeMeasuring() {
	command := s.findMeasureCommand()
	if command == "" {
		return
	}

	switch saving := s.r.Advice.Measure.Saving; {
	case saving > 0:
		s.writeRow("to save", "a run would lower this by about "+cli.MiB(saving)+"; to have the fleet measure it, run")
	case s.r.Trusted && s.r.IsOfLargerLimit():
		s.writeRow("to save", "this is the quota for a larger upper limit; to have the fleet measure yours, run")
	default:
		s.writeRow("next", "to have the fleet measure it, run")
	}
	s.writeRow("", "  "+command)
}

// writeHowToTest ends a suggested change whose answer is not trusted yet.
func (s *screen) writeHowToTest(change answer.Alternative) {
	if command := s.findTestCommand(change); command != "" {
		s.writeRow("", "that is not tested yet; to have the fleet measure it, run")
		s.writeRow("", "  "+command)
	}
}
