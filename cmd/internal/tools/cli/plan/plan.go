// Package plan is the command fleetctl plan. Package foldplan makes the decisions;
// this one reads flags, writes the folder and prints. Start reading at Commands.
package plan

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
)

type options struct {
	*cli.App
	gpu, memory, folder string
	cards               int
	params              []string
	explain             bool
}

// Commands returns the command plan.
func Commands(app *cli.App) []*cobra.Command {
	o := options{App: app}
	c := &cobra.Command{Use: "plan FILE|FOLDER|-...", Short: "Turn a FASTA file into an ESMFold job that fits your GPUs", Args: cobra.MinimumNArgs(1),
		Long: `Plan chooses a batch size and a chunk size for each protein and spreads the work
over your GPUs. It says how many proteins fit and how long they will take. With
-o it writes a folder of scripts that fold them.

It reads FASTA files, folders of them, and tables with a column "sequence" or a
column for each chain. Records that are not proteins are named and skipped.

The scripts write a PDB file for each protein, and scores.csv with each protein's
mean pLDDT and pTM. "sh run.sh --pae" also writes the predicted aligned error.

The exit code is 3 if some proteins do not fit. The others are still planned.`,
		Example: `  fleetctl plan proteins.fasta --gpu "RTX 5090" --cards 2 -o plan`,
		RunE:    func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), args) }}
	f := c.Flags()
	f.Func("gpu", "GPU `model`, like \"RTX 5090\" or T4; of different cards, name the smallest", o.setGPU)
	f.StringVar(&o.memory, "card-memory", "", "memory of each GPU: 32GB is a card sold as 32 GB; GiB and MiB are exact, unless they are nvidia-smi's total")
	f.IntVar(&o.cards, "cards", 1, "number of GPUs")
	f.StringVarP(&o.folder, "output", "o", "", "write the scripts to this new `folder`")
	f.StringArrayVar(&o.params, "param", nil, "stem=float16|bfloat16|float32 (the language model's precision) or recycles=N; repeatable (default stem=float16, recycles=3)")
	f.BoolVar(&o.explain, "explain", false, "also list each group's settings and every protein that is left out")
	app.ServerFlag(c)
	return []*cobra.Command{c}
}

// setGPU refuses a second model. If the last one counted, a smaller card could run out of memory.
func (o *options) setGPU(name string) error {
	if o.gpu != "" && o.gpu != name || strings.Contains(name, ",") {
		return errors.New("a plan is for one GPU model: name the card with the least memory, and count all cards with --cards")
	}
	o.gpu = name
	return nil
}

func (o *options) run(ctx context.Context, paths []string) error {
	settings, err := o.parseFlags()
	if err != nil {
		return exitcode.WrongInput(err)
	}
	settings.Stop = func() bool { return ctx.Err() != nil }
	if settings.Fleet, err = o.findFleet(ctx); err != nil {
		return o.Explain(err)
	}
	var spool foldplan.Spool
	if o.folder != "" {
		file, err := os.CreateTemp("", "fleetctl-plan-")
		if err != nil {
			return fmt.Errorf("%w; set TMPDIR to a folder with room for the sequences", err)
		}
		defer file.Close()
		_ = os.Remove(file.Name()) // it stays readable while it is open, and a kill leaves nothing behind
		spool = file
	}
	input, notes, err := o.readInput(paths, spool)
	if err != nil {
		return err
	}
	plan, err := foldplan.New(input, settings)
	if err != nil {
		return o.Explain(err)
	}
	plan.Notes = lists.AddNew(append(plan.Notes, notes...), cards.WarnOfMemory(o.gpu, o.memory))
	if o.folder != "" && plan.Planned() > 0 {
		if err := writeFolder(o.folder, plan); err != nil {
			return err
		}
	}
	if err := o.print(plan); err != nil || len(plan.Unfit) == 0 {
		return err
	}
	return exitcode.Silent(exitcode.Partial)
}

func (o *options) parseFlags() (settings foldplan.Options, err error) {
	var local quotaflags.Question
	local.GPU, local.CardMemory = o.gpu, o.memory
	local.UseLocalCard()
	o.gpu, o.memory = local.GPU, local.CardMemory
	if o.gpu == "" && o.memory == "" {
		return settings, errors.New(`name your GPU, as in --gpu "RTX 5090", or its size, as in --card-memory 32GB`)
	}
	settings = foldplan.Options{Cards: o.cards, Params: map[string]string{}}
	if settings.Card, err = cards.Resolve(o.gpu, o.memory); err != nil {
		return settings, err
	}
	if err := cli.ParsePairs("--param", o.params, settings.Params); err != nil {
		return settings, err
	}
	return settings, errors.Join(settings.Validate(), checkFolder(o.folder))
}

func (o *options) findFleet(ctx context.Context) (foldplan.Fleet, error) {
	if o.HasNoFleet(ctx) {
		return foldplan.Fleet{}, nil
	}
	client, err := o.Client()
	if err != nil {
		return foldplan.Fleet{}, err
	}
	client.AllowUntrusted() // a plan is an estimate itself
	swept, _, err := client.AllCoefficients(ctx, url.Values{"workload": {"esmfold"}})
	askQuota := func(q url.Values) (answer.Recommendation, error) { return client.Quota(ctx, q) }
	return foldplan.Fleet{Swept: swept, Quota: askQuota}, err
}
