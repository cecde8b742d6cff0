package quota

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/internal/exitcode"
)

// streamHelp is a part of the help of quota recommend.
const streamHelp = `One length is one input in a process of its own. A job that works through many
needs more, since cached blocks of one length are split by the next: give a range
or a list (--seq-len 60..384, --seq-len 128,384), or a file (--lengths). They are
replayed in up to 64 orders, with repeats. The job may hold the results of one
input while it works on the next, and no others.`

// thousands finds a number that is written like 1,024.
var thousands = regexp.MustCompile(`(^|\.\.)\d,\d{3}($|\.\.)`)

// streamFlags name one length, or those of a job that works through many inputs.
type streamFlags struct {
	text, file, order string
	lengths           quota.Lengths // nil for one input
}

func (s *streamFlags) add(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&s.text, "seq-len", "", "sequence length in residues; 60..384 or 128,384 for many inputs in one process")
	fl.StringVar(&s.file, "lengths", "", "the inputs of one process: FASTA, its .fai index, a length on each line, or a table with a column length or sequence; may be gzipped, - is stdin")
	fl.StringVar(&s.order, "order", "", "of many inputs: any, or longest-first if the job sorts them so (default any)")
}

// readLengths reads the flags, and gives the question its length: the longest.
func (a *app) readLengths(s *streamFlags, f *quotaflags.Question) (err error) {
	one, notOne := strconv.Atoi(s.text)
	switch {
	case s.text == "" && s.file == "":
		return exitcode.Usagef("fleetctl quota recommend wants --seq-len; see fleetctl quota recommend --help")
	case s.text != "" && s.file != "":
		return exitcode.Usagef("--seq-len and --lengths exclude each other")
	case notOne == nil && s.order != "":
		return exitcode.Usagef("--order is for many inputs: give a range like --seq-len 60..384, or --lengths FILE")
	case notOne == nil:
		f.SeqLen = one
		return nil
	case s.order != "" && s.order != string(quota.AnyOrder) && s.order != string(quota.LongestFirst):
		return exitcode.Usagef("--order is %q, and must be %s or %s", s.order, quota.AnyOrder, quota.LongestFirst)
	case f.Extrapolate:
		return exitcode.Usagef("--extrapolate answers a single length: many inputs are replayed, and no fit is asked")
	case thousands.MatchString(s.text): // read as a list, it would get a quota that is far too low
		return exitcode.Usagef("--seq-len: a comma separates lengths: write %s", strings.ReplaceAll(s.text, ",", ""))
	case s.file != "":
		s.lengths, err = a.lengthsFile(s.file)
	default:
		if s.lengths, err = quota.ParseLengths(s.text); err != nil {
			hint := ""
			if strings.Trim(s.text, "0123456789.,- ") != "" {
				hint = "; a file goes with --lengths"
			}
			err = exitcode.Usagef("--seq-len: %w%s", err, hint)
		}
	}
	if err == nil {
		f.SeqLen = s.lengths[len(s.lengths)-1]
	}
	return err
}

// ask asks for one input or for the stream.
func (s *streamFlags) ask(ctx context.Context, client *api.Client, f *quotaflags.Question) (api.Recommendation, error) {
	q := f.Values()
	if s.lengths == nil {
		return client.Quota(ctx, q)
	}
	if q.Del("seq_len"); s.order != "" {
		q.Set("order", s.order)
	}
	r, err := client.StreamQuota(ctx, s.lengths.String(), q)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == api.CodeNotFound {
		return r, errors.New("this coordinator is too old to answer for many inputs: upgrade it, or ask for one length")
	}
	return r, err
}

// writeStream adds what a stream costs beside one input.
func writeStream(t *cli.Table, r api.Recommendation) {
	s, noRetry := r.Stream, "unknown"
	switch {
	case r.NoRetry != nil && r.CardTotal > 0 && *r.NoRetry > r.CardTotal:
		noRetry = cli.MiB(*r.NoRetry) + ", more than the card has: some orders flush under any quota"
	case r.NoRetry != nil:
		noRetry = cli.MiB(*r.NoRetry) + " (from here on no replayed order flushes)"
	}
	t.Field("alone", fmt.Sprintf("%s would do for the longest input in a process of its own", cli.MiB(s.Alone)))
	t.Field("flushes", fmt.Sprintf("%d in %d inputs at this quota; each costs time", s.Flushes, s.Inputs))
	t.Field("no-retry", noRetry)
}
