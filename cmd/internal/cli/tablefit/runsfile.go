package tablefit

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
)

// Labels name what a file of runs does not say of itself.
type Labels struct {
	workload, gpu, driver string
	decimal, unit         string
	columns               []string
	seqLen                int
}

// AddFlags gives a command a flag for each label.
func (l *Labels) AddFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&l.workload, "workload", "", "workload of the runs (default: the file's name, or esmfold for JSON that shows it is ESMFold's)")
	f.StringVar(&l.gpu, "gpu", "", "GPU model of the runs")
	f.StringVar(&l.driver, "driver", "", "driver of the runs")
	f.StringVar(&l.decimal, "decimal", "", "decimal mark of the numbers, point or comma, if the file is ambiguous")
	f.StringVar(&l.unit, "unit", "", "unit of amounts without one: bytes, MiB or GiB")
	f.IntVar(&l.seqLen, "seq-len", 0, "length of all runs, for a table that varies only the batch")
	f.StringArrayVar(&l.columns, "column", nil, "what a column holds, as `ROLE=NAME`: seq_len=Size, process_gib=Used, param=Kernel (one fit for each value), ignore=Memory; repeatable")
}

// options are the labels as the reader of tables takes them.
func (l Labels) options(name string) (runtable.Options, error) {
	o := runtable.Options{Workload: l.workload, GPU: l.gpu, Driver: l.driver, Unit: strings.ToLower(l.unit), File: tableName(name), Columns: l.columns}
	o.SeqLen = l.seqLen
	switch l.decimal {
	case "":
	case "point", ".":
		o.Decimal = '.'
	case "comma", ",":
		o.Decimal = ','
	default:
		return o, exitcode.Usagef("--decimal is point or comma, not %q", l.decimal)
	}
	if !slices.Contains([]string{"", "bytes", "mib", "gib", "mb", "gb"}, o.Unit) {
		return o, exitcode.Usagef("--unit is bytes, MiB or GiB, not %q", l.unit)
	}
	return o, nil
}

// tableName is a file's name without its folder and endings.
func tableName(name string) string {
	name = strings.TrimSuffix(filepath.Base(name), ".gz")
	return strings.TrimSuffix(name, filepath.Ext(name))
}

// groupRuns sorts a file's runs into their groups, and says on stderr what was
// taken for what.
func groupRuns(stderr io.Writer, data []byte, name string, labels Labels) ([]runtable.RunGroup, error) {
	options, err := labels.options(name)
	if err != nil {
		return nil, err
	}
	table, err := runtable.Read(data, options)
	switch bad, isBad := errors.AsType[*runtable.Problems](err); {
	case isBad:
		return nil, exitcode.Usagef("%s has errors\n%w", name, bad)
	case err != nil:
		return nil, exitcode.WrongInput(fmt.Errorf("%s: %w", name, err))
	case len(table.Rows) == 0:
		return nil, exitcode.Usagef("%s has no runs", name)
	}
	cli.WriteNotes(stderr, "", "", table.Taken)
	return table.SplitGroups(), nil
}
