package matrix

import (
	"context"
	"fmt"
	"io"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// askStanding returns that of a sweep's matrix. It is nil without a client, and if the fleet has none for this sweep.
func askStanding(ctx context.Context, client *api.Client, r proto.Report) *api.Standing {
	if client == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, api.HealthTimeout)
	defer cancel()
	standing, err := client.Standing(ctx, r.Matrix.ID)
	switch {
	case cli.HasCode(err, api.CodeNotFound):
		return nil
	case err != nil:
		why := statustext.Explain("the fleet did not say", err.Error(), statustext.NoteLimit)
		return &api.Standing{Matrix: r.Matrix.Name, Origin: r.Origin, Unknown: why}
	}
	return &standing
}

// isInDoubt reports whether a standing, which may be nil, says that the answers are not trusted.
func isInDoubt(s *api.Standing) bool { return s != nil && len(s.Causes) > 0 }

// writeStanding writes nothing for nil. The next screen is set off from a standing of several lines.
func writeStanding(w io.Writer, s *api.Standing) {
	if s == nil {
		return
	}
	cli.WriteText(w, "", s.Headline())
	for _, line := range s.Details() {
		cli.WriteText(w, "  ", line)
	}
	if !s.Trusted {
		fmt.Fprintln(w)
	}
}

func writeStandingAsMarkdown(w io.Writer, s *api.Standing) {
	if s == nil {
		return
	}
	fmt.Fprintf(w, "**%s**\n\n", markdownCell(s.Headline()))
	for _, line := range s.Details() {
		fmt.Fprintf(w, "- %s\n", markdownCell(line))
	}
	if len(s.Details()) > 0 {
		fmt.Fprintln(w)
	}
}

// onlyOwnStack takes the place of the verdict on numbers that are trusted, while other answers of their matrix are not.
const onlyOwnStack = "The numbers below are only for the GPUs and sizes as they were measured."
