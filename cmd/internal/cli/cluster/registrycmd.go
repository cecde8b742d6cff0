package cluster

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (a *app) backupCommand() *cobra.Command {
	var file string
	var stale, force bool
	c := &cobra.Command{Use: "backup -o FILE", Short: "Back up the fleet's database to one file", Args: cobra.NoArgs,
		Long: `Backup writes the coordinators' database to one file: sweeps, runs, boundaries,
coefficients with their history, and the list of memory models. The file has a version
and a checksum, and the fleet counts the backup only once the file is stored and verified.
Back up the trace store (S3 or a folder) separately: its files are not included.

A file that exists is replaced only if it is an earlier backup of the same fleet, unless
you pass --force. Coordinators that start empty are a new fleet until they are restored.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			content, err := client.Backup(ctx, !stale)
			if err != nil {
				return a.Explain(err)
			}
			defer content.Close()
			text, err := io.ReadAll(content)
			if err != nil {
				return fmt.Errorf("read the backup: %w", err)
			}
			view, err := readBackup(text)
			if err == nil && !force && file != "-" {
				err = checkReplaceable(file, view)
			}
			if err != nil {
				return err
			}
			err = a.ToFile(file, func(w io.Writer) error {
				_, err := w.Write(text)
				return err
			})
			if err != nil {
				return err
			}
			a.confirmBackup(ctx, client, view.AppliedIndex, stale)
			if a.JSON && file == "-" { // stdout has the backup itself
				return cli.WriteJSON(a.Err, backedUp(view, len(text)))
			} else if a.JSON {
				return cli.WriteJSON(a.Out, backedUp(view, len(text)))
			}
			_, err = fmt.Fprintf(a.Err, "%s: %s and %s at entry %d, %d bytes\n", file,
				lists.Counted(view.CountCells(), "cell"),
				lists.Counted(len(view.Coefficients), "group"), view.AppliedIndex, len(text))
			return err
		})}
	c.Flags().StringVarP(&file, "output", "o", "", "file to write, - for stdout (required)")
	c.Flags().BoolVar(&stale, "any-replica", false, "back up any coordinator's copy, which may be stale; works without a leader")
	c.Flags().BoolVar(&force, "force", false, "replace the file whatever it holds")
	c.MarkFlagRequired("output")
	return c
}

// confirmBackup has the fleet count a backup. The file is good even if that fails, so it only warns.
// A backup of any replica is taken when there may be no leader, and does not wait for one.
func (a *app) confirmBackup(ctx context.Context, client *api.Client, index uint64, anyReplica bool) {
	confirm := func(ctx context.Context) (api.StoredBackup, error) { return client.ConfirmBackup(ctx, index) }
	var err error
	if anyReplica {
		_, err = confirm(ctx)
	} else {
		_, err = cli.UntilLeader(ctx, confirm)
	}
	if err != nil {
		fmt.Fprintf(a.Err, "warning: the backup is stored, but the fleet could not note it, and may say that one is due: %v\n", err)
	}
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
	return backupSummary{Index: v.AppliedIndex, Sweeps: len(v.Sweeps), Cells: v.CountCells(), Coefficients: len(v.Coefficients),
		Programs: len(v.Programs), Content: v.Content(), Bytes: size}
}

// readBackup looks at a whole backup, as the coordinators would.
func readBackup(file []byte) (registry.View, error) {
	unpacked, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return registry.View{}, errors.New("not a file written by fleetctl cluster backup")
	}
	view, err := registry.ReadBackup(unpacked)
	if err == nil {
		err = view.Whole()
	}
	switch {
	case errors.Is(err, registry.ErrSnapshotVersion):
		return view, errors.New("the backup was written by a newer version: use the build that wrote it or a newer one")
	case err != nil:
		return view, errors.New("the backup is damaged (truncated or modified); use another one")
	}
	return view, nil
}

// maxBackup is the most that a coordinator takes.
const maxBackup = 256 << 20

func (a *app) restoreCommand() *cobra.Command {
	var force bool
	c := &cobra.Command{Use: "restore FILE|-", Short: "Restore the fleet's database from a backup", Args: cobra.ExactArgs(1),
		Long: `Restore loads a backup on all coordinators. The database must be empty, unless you
pass --force. A file that is damaged or was written by a newer version is refused.
Unfinished tasks resume, and cluster membership does not change.

What has changed since the backup is unknown, so start every GPU's agent. Until one has
reported again, cluster status names it, and the answers for its model are refused as not
trusted. If a GPU is gone for good, run fleetctl agents forget.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			file, _, err := a.ReadInput(args[0], "the backup", maxBackup)
			if err != nil {
				return err
			}
			view, err := readBackup(file)
			if err != nil {
				return exitcode.WrongInput(fmt.Errorf("%s: %w", args[0], err))
			}
			done, err := client.Restore(ctx, file, force)
			if err != nil {
				return a.Explain(err)
			}
			if done.Content != view.Content() {
				return fmt.Errorf("the restored database has hash %s, but the backup has %s: the coordinators run a different version", done.Content, view.Content())
			}
			defer fmt.Fprintln(a.Err, cli.Wrapped(describeBackupAge(view.AppliedTime, time.Now())))
			return a.Print(done, "restored %s in %s, %s of coefficients and %s, at raft index %d\n",
				lists.Counted(done.Cells, "cell"), lists.Counted(done.Sweeps, "sweep"),
				lists.Counted(done.Coefficients, "group"), lists.Counted(done.Programs, "memory model"), done.Index)
		})}
	c.Flags().BoolVar(&force, "force", false, "overwrite a database that is not empty")
	return c
}

// describeBackupAge takes the time of the backup's last entry, which is all that it tells of when it was taken.
func describeBackupAge(lastEntry, now time.Time) string {
	age := "the backup's age is not known"
	if !lastEntry.IsZero() {
		age = fmt.Sprintf("the backup is %s old, going by its last entry (%s)",
			cli.Roughly(max(0, now.Sub(lastEntry))), lastEntry.UTC().Format("2006-01-02 15:04 UTC"))
	}
	return "warning: " + age + ". Changes since then are unknown: answers may be too low for a newer driver, " +
		"firmware or job. Start all agents, and then do what fleetctl cluster status says."
}
