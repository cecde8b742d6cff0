package cluster

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (a *app) registryCommand() *cobra.Command {
	c := &cobra.Command{Use: "registry", Short: "Back up and restore all that the coordinators know"}
	a.ServerFlag(c)
	c.AddCommand(a.backupCommand(), a.restoreCommand())
	return c
}

func (a *app) backupCommand() *cobra.Command {
	var file string
	var stale bool
	c := &cobra.Command{Use: "backup -o FILE", Short: "Write the registry to one file", Args: cobra.NoArgs,
		Long: `Backup writes sweeps, cells with their runs and boundaries, coefficients with
their history and programs to one file, as of now. The file has a version and a
checksum, and is read back before the command ends. Traces are not in it: they
are in the trace store under the digests that the registry names.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := a.Client()
			if err != nil {
				return err
			}
			content, err := client.Backup(cmd.Context(), !stale)
			if err != nil {
				return a.Explain(err)
			}
			defer content.Close()
			var text bytes.Buffer
			var view registry.View
			err = a.ToFile(file, func(w io.Writer) error {
				if _, err := io.Copy(io.MultiWriter(w, &text), content); err != nil {
					return fmt.Errorf("read the backup: %w", err)
				}
				view, err = readBackup(text.Bytes())
				return err
			})
			if err != nil {
				return err
			}
			if a.JSON {
				return cli.WriteJSON(a.errOrOut(file), backedUp(view, text.Len()))
			}
			_, err = fmt.Fprintf(a.Err, "%s: %s and %s at entry %d, %d bytes\n", file, cli.Counted(view.Records.Len(), "cell"),
				cli.Counted(len(view.Coefficients), "group"), view.AppliedIndex, text.Len())
			return err
		}}
	c.Flags().StringVarP(&file, "output", "o", "", "the file, - for stdout (required)")
	c.Flags().BoolVar(&stale, "any-replica", false, "take what the answering coordinator has, also when there is no leader")
	c.MarkFlagRequired("output")
	return c
}

// errOrOut is stdout, unless the backup itself goes there.
func (a *app) errOrOut(file string) io.Writer {
	if file == "-" {
		return a.Err
	}
	return a.Out
}

// backupSummary is what is in a backup.
type backupSummary struct {
	Index        uint64 `json:"index"`
	Sweeps       int    `json:"sweeps"`
	Cells        int    `json:"cells"`
	Coefficients int    `json:"coefficients"`
	Programs     int    `json:"programs"`
	Content      string `json:"content_hash"`
	Bytes        int    `json:"file_bytes"`
}

func backedUp(v registry.View, size int) backupSummary {
	return backupSummary{Index: v.AppliedIndex, Sweeps: len(v.Sweeps), Cells: v.Records.Len(), Coefficients: len(v.Coefficients),
		Programs: len(v.Programs), Content: v.Content(), Bytes: size}
}

// readBackup looks at a whole backup, as the coordinators would.
func readBackup(file []byte) (registry.View, error) {
	unpacked, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return registry.View{}, errors.New("this is no backup of a registry")
	}
	view, err := registry.ReadBackup(unpacked)
	if err == nil {
		err = view.Whole()
	}
	switch {
	case errors.Is(err, registry.ErrSnapshotVersion):
		return view, errors.New("the backup was written by a newer version: use the build that wrote it or a newer one")
	case err != nil:
		return view, errors.New("the backup is damaged: it is cut or altered; take another one")
	}
	return view, nil
}

func (a *app) restoreCommand() *cobra.Command {
	var force bool
	c := &cobra.Command{Use: "restore FILE|-", Short: "Restore the registry of a new cluster from a backup", Args: cobra.ExactArgs(1),
		Long: `Restore puts a backup into the registry, on all coordinators alike. It refuses a
registry that holds anything, unless --force says that all of it may go, and a
file that is damaged or was written by a newer version. Tasks that were open go on;
the members of the cluster stay.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var file []byte
			var err error
			if args[0] == "-" {
				file, err = io.ReadAll(a.In)
			} else {
				file, err = os.ReadFile(args[0])
			}
			if err != nil {
				return exitcode.WrongInput(fmt.Errorf("read the backup: %w", err))
			}
			view, err := readBackup(file)
			if err != nil {
				return exitcode.WrongInput(fmt.Errorf("%s: %w", args[0], err))
			}
			client, err := a.Client()
			if err != nil {
				return err
			}
			done, err := client.Restore(cmd.Context(), file, force)
			if err != nil {
				return a.Explain(err)
			}
			if done.Content != view.Content() {
				return fmt.Errorf("what was restored has the hash %s, the backup %s: the coordinators are of another version", done.Content, view.Content())
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, done)
			}
			_, err = fmt.Fprintf(a.Out, "restored %s in %s, %s of coefficients and %s; all of it holds at entry %d\n", cli.Counted(done.Cells, "cell"),
				cli.Counted(done.Sweeps, "sweep"), cli.Counted(done.Coefficients, "group"), cli.Counted(done.Programs, "program"), done.Index)
			return err
		}}
	c.Flags().BoolVar(&force, "force", false, "replace a registry that is not empty")
	return c
}
