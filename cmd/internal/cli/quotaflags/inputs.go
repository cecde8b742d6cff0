package quotaflags

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// thousands finds a number that is written like 1,024.
var thousands = regexp.MustCompile(`(^|\.\.)\d,\d{3}($|\.\.)`)

// Inputs are the flags that name one length, or the inputs of a job that works through many.
type Inputs struct {
	text, keep string
	// File is the path that --lengths names, Content what it holds.
	File    string
	Content Content
	// Lengths is nil for one input.
	Lengths answer.Lengths
	Loop    answer.Loop
}

// Add adds the flags.
func (in *Inputs) Add(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&in.text, "seq-len", "", "sequence length in residues; 60..384 or 128,384 for many inputs in one process")
	fl.StringVar(&in.File, "lengths", "", "the inputs of one process: FASTA, its .fai index, a length on each line, or a table with a column length or sequence; may be gzipped, - is stdin")
	fl.StringVar((*string)(&in.Loop.Order), "order", "", "how the job sorts its inputs: any, shortest-first or longest-first (default any)")
	fl.IntVar(&in.Loop.MaxTokens, "max-tokens-per-batch", 0, "the job packs its inputs as esm-fold does, whose default is 1024")
	fl.StringVar(&in.keep, "keep-results", "", "how many earlier results stay on the GPU, or all (default: the last one)")
	fl.BoolVar(&in.Loop.EmptyCache, "empty-cache", false, "the job deletes its result and calls torch.cuda.empty_cache() after each input")
}

// Given reports whether a length or a file is named.
func (in *Inputs) Given() bool { return in.text != "" || in.File != "" }

// Read reads the flags and the file, and gives the question its length: the longest.
func (in *Inputs) Read(a *cli.App, q *Question) (err error) {
	one, notOne := strconv.Atoi(in.text)
	single := notOne == nil && in.Loop.MaxTokens == 0 && in.keep == "" && !in.Loop.EmptyCache
	switch {
	case !in.Given():
		return exitcode.Usagef("name the input with --seq-len 384, or many with --seq-len 60..384 or --lengths FILE")
	case in.text != "" && in.File != "":
		return exitcode.Usagef("--seq-len and --lengths exclude each other")
	case single && in.Loop.Order != "":
		return exitcode.Usagef("--order is for many inputs: give a range like --seq-len 60..384, or --lengths FILE")
	case single:
		q.SeqLen = one
		return nil
	case !slices.Contains([]answer.Order{"", answer.AnyOrder, answer.LongestFirst, answer.ShortestFirst},
		in.Loop.Order):
		return exitcode.Usagef("--order is %q, and must be any, shortest-first or longest-first", in.Loop.Order)
	case q.Extrapolate:
		return exitcode.Usagef("--extrapolate works for a single length only")
	case thousands.MatchString(in.text): // read as a list, it would get a quota that is far too low
		return exitcode.Usagef("--seq-len: a comma separates lengths: write %s", strings.ReplaceAll(in.text, ",", ""))
	case in.File != "":
		err = in.readFile(a)
	default:
		if in.Lengths, in.Loop.Counts, err = answer.ParseCounts(in.text); err != nil {
			hint := ""
			if strings.Trim(in.text, "0123456789.,- ") != "" {
				hint = "; a file goes with --lengths"
			}
			err = exitcode.Usagef("--seq-len: %w%s", err, hint)
		}
	}
	if err != nil {
		return err
	}
	if q.SeqLen = in.Lengths[len(in.Lengths)-1]; in.Content.Total == 1 {
		in.Lengths = nil
	}
	return in.readKeep()
}

func (in *Inputs) readKeep() (err error) {
	switch {
	case in.keep == "all" && in.File == "":
		return exitcode.Usagef("--keep-results all needs the number of inputs: give --lengths FILE, or a number")
	case in.keep == "all" && in.Content.Total-1 > answer.MaxKeptResults:
		return exitcode.Usagef("--keep-results all covers up to %d inputs, and the file has %d: "+
			"move each result off the GPU with .cpu(), and leave the flag out",
			answer.MaxKeptResults+1, in.Content.Total)
	case in.keep == "all":
		in.Loop.KeepResults = in.Content.Total - 1
	case in.keep != "":
		if in.Loop.KeepResults, err = strconv.Atoi(in.keep); err != nil {
			return exitcode.Usagef("--keep-results is %q, and must be an integer or all", in.keep)
		}
	}
	if in.File != "" && (in.Loop.MaxTokens > 0 || in.Loop.KeepResults > 1) {
		in.Loop.Counts = in.Content.Counts
	}
	return nil
}

func (in *Inputs) readFile(a *cli.App) error {
	file, name, err := a.Input(in.File, "the lengths")
	if err != nil {
		return err
	}
	defer file.Close()
	if in.Lengths, err = in.Content.scan(file, a.Err); err != nil {
		return exitcode.Usagef("%s: %w", name, err)
	}
	return nil
}

// Encode returns the lengths and the parameters of a question about many inputs.
func (in *Inputs) Encode(question url.Values) (string, url.Values) {
	q := maps.Clone(question)
	q.Del("seq_len")
	for name, value := range map[string]any{"order": in.Loop.Order, "max_tokens_per_batch": in.Loop.MaxTokens, "keep_results": in.Loop.KeepResults, "empty_cache": in.Loop.EmptyCache} {
		if text := fmt.Sprint(value); text != "" && text != "0" && text != "false" {
			q.Set(name, text)
		}
	}
	return in.Lengths.WithCounts(in.Loop.Counts), q
}

// Ask asks for the quota of the inputs. It is a Call.
func (in *Inputs) Ask(client *api.Client, ctx context.Context, q url.Values) (api.Recommendation, error) {
	if in.Lengths == nil {
		return client.Quota(ctx, q)
	}
	lengths, q := in.Encode(q)
	return client.StreamQuota(ctx, lengths, q)
}
