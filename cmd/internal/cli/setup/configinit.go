package setup

import (
	"fmt"
	"path/filepath"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/devfleet"
	"github.com/oomfleet/oomfleet/cmd/internal/provision"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/storage/trace/s3x"
)

func (a *app) configInitCommand() *cobra.Command {
	plan := provision.Plan{Simulated: []config.SimulatedDriver{{Driver: devfleet.RecordedDriver}, {Driver: devfleet.SyntheticDriver, ContextOffset: devfleet.SyntheticOffset}}}
	c := &cobra.Command{Use: "init FOLDER", Short: "Write the configuration and the keys of a new fleet", Args: cobra.ExactArgs(1),
		Long: `Init writes everything a new fleet needs into a new folder: fleet.yaml, a certificate
authority, one-year certificates, NATS credentials, S3 keys and an admin token.
With --hosts you get a folder to copy to /etc/oomfleet for each coordinator, and one
for all GPU nodes. Without it, three coordinators run on this machine.

For your own NATS and S3, give --queue and --traces with the flags that begin like them.
Their files are copied into each folder. NATS must be nats-server 2.12 or later.
Jobs can read the S3 keys of a GPU node, so those nodes get a weaker key to the bundled
store. For your own, give them one with --traces-agent-keys-file; fleetctl help services
lists what it needs.

All agents share one NATS user, which may report results for any GPU. If GPU nodes
should not trust one another, give each its own with fleetctl secure nkey.
fleetctl help config-file explains every key of fleet.yaml.`,
		Example: "  fleetctl config init trial\n  fleetctl config init fleet --hosts host-a,host-b,host-c --traces https://s3.example --traces-keys-file s3.keys",
		RunE: func(_ *cobra.Command, args []string) (err error) {
			if plan.Dir, err = filepath.Abs(args[0]); err != nil {
				return err
			}
			if err := checkPlan(plan); err != nil {
				return exitcode.WrongInput(err)
			}
			if err := plan.Write(); err != nil {
				return exitcode.WrongInput(err)
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, map[string]any{"machines": plan.Machines(), "env_file": plan.Admin("env")})
			}
			plan.Dir = args[0] // as it was typed
			return a.tellProvisioned(plan)
		}}
	f := c.Flags()
	f.StringSliceVar(&plan.Hosts, "hosts", nil, "one, three or five comma-separated coordinator hosts (default: all on this machine)")
	f.StringVar(&plan.Queue, "queue", "", "comma-separated URLs of your NATS servers (default: fleetctl queue on the first host)")
	f.StringVar(&plan.QueueCA, "queue-ca-file", "", "PEM file of the authority that signed their certificates (default: the system's)")
	f.StringVar(&plan.QueueCreds, "queue-creds-file", "", "NATS credentials for all machines (default: a new user for each)")
	f.BoolVar(&plan.QueueNoLogin, "queue-no-login", false, "the NATS servers have no users")
	f.IntVar(&plan.Replicas, "queue-replicas", 0, "copies of each stream (default: 3 on a NATS cluster)")
	f.StringVar(&plan.Traces, "traces", "", "URL of your S3 service, or a folder that all machines share (default: fleetctl store on the first host)")
	f.StringVar(&plan.Bucket, "bucket", "oomfleet", "the S3 bucket")
	f.StringVar(&plan.TracesCA, "traces-ca-file", "", "PEM file of the authority that signed the S3 service's certificate")
	f.StringVar(&plan.TracesKeys, "traces-keys-file", "", "file with ACCESS_KEY:SECRET_KEY (default: AWS's variables and files)")
	f.StringVar(&plan.AgentKeys, "traces-agent-keys-file", "",
		"file with weaker S3 keys for the GPU nodes (default: those of --traces-keys-file)")
	f.StringVar(&plan.Region, "traces-region", "", "the bucket's region")
	f.StringVar(&plan.Checksum, "traces-checksum", "",
		"checksum of uploads: crc32c, or md5 for a service that refuses it, such as Ceph 16")
	f.BoolVar(&plan.Role, "traces-role", false, "use the AWS role of each machine in place of keys")
	f.BoolVar(&plan.Insecure, "insecure", false, "allow NATS and S3 without TLS or login, on a trusted private network")
	return c
}

// checkPlan also refuses what the S3 client would, before it is copied to every machine.
func checkPlan(plan provision.Plan) error {
	if err := plan.Validate(); err != nil {
		return err
	}
	t := plan.Fleet().Traces
	if err := (s3x.Config{URL: t.URL, Bucket: t.Bucket, KeysFrom: s3x.KeysFromAWS}).Validate(); err != nil && t.Dir == "" {
		return fmt.Errorf("correct --traces or --bucket: %w", err)
	}
	return nil
}

// tellProvisioned says where each folder goes, and what is left to do.
func (a *app) tellProvisioned(plan provision.Plan) error {
	t := tabwriter.NewWriter(a.Out, 0, 4, 2, ' ', 0)
	machines := plan.Machines()
	for _, m := range machines {
		switch {
		case len(plan.Hosts) == 0:
			fmt.Fprintf(t, "%s\tcoordinators a, b and c on this machine\n", filepath.Join(m.Folder, "fleet.yaml"))
		case m.Host == "":
			fmt.Fprintf(t, "%s/\tcopy to /etc/oomfleet on each GPU machine\n", m.Folder)
		default:
			fmt.Fprintf(t, "%s/\tcopy to /etc/oomfleet on %s\n", m.Folder, m.Host)
		}
	}
	fmt.Fprintf(t, "%s/\tkeep private: the certificate authority's key and the admin token\n", plan.Admin(""))
	fmt.Fprintf(t, "%s\tsource it in a shell to use the fleet\n\n", plan.Admin("env"))
	if plan.Queue != "" && plan.UsesNKeys() {
		fmt.Fprintf(t, "Add the users in %s to your NATS servers (fleetctl help services).\n", filepath.Join(machines[0].Folder, provision.UsersFile))
	}
	if plan.Traces != "" && !filepath.IsAbs(plan.Traces) && plan.TracesKeys == "" && !plan.Role {
		fmt.Fprintln(t, "Without --traces-keys-file, each machine needs S3 keys in its environment (fleetctl help services).")
	}
	_, noStore := provision.FindStore()
	if noStore != nil && plan.Traces == "" && len(plan.Hosts) == 0 {
		cli.WriteNote(t, "", fmt.Sprintf("Warning: %v.", noStore))
		fmt.Fprintln(t, "Or keep the traces in a folder: run init again with --traces FOLDER.")
	}
	fmt.Fprintf(t, "The certificates expire on %s. Start NATS and S3, then run fleetctl config check.\n", time.Now().Add(provision.Validity).Format(time.DateOnly))
	return t.Flush()
}
