package jobreport

import (
	"encoding/json"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// The variables that the cap's hook reads, beside the job's own token.
const (
	// EnvCap holds the cap in bytes. Empty is no cap.
	EnvCap = "OOMFLEET_CAP_BYTES"
	// EnvJob holds a Job.
	EnvJob = "OOMFLEET_JOB"
	// EnvShare is the same for all processes that have one reserve between them, so that the hook notices a second.
	// The hook puts Slurm's job id in place of %j, and the process's GPU in place of %g. Empty is no share.
	EnvShare = "OOMFLEET_SHARE"
	// EnvEmptyPath is set if the job's PYTHONPATH was empty before the hook's folder was put on it.
	EnvEmptyPath = "OOMFLEET_EMPTY_PATH"
	// EnvHost replaces the host's name, which in a pod is not the node's.
	EnvHost = "OOMFLEET_HOST"
	// EnvReport turns reports off if it is 0.
	EnvReport = "OOMFLEET_REPORT"
)

// IsOff reports whether this process's environment turns reports off.
func IsOff() bool {
	return slices.Contains([]string{"0", "off", "false", "no"}, strings.ToLower(os.Getenv(EnvReport)))
}

// Fleet says how a job reaches the coordinators. It holds no secret.
type Fleet struct {
	Servers []string `json:"servers,omitempty"`
	// LoopbackHost is the machine on which the loopback addresses in Servers lead to the fleet. A job on any other
	// does not use them, since anybody may listen there.
	LoopbackHost string `json:"loopback_host,omitempty"`
	// Insecure lets the job send its token without TLS.
	Insecure bool `json:"insecure,omitempty"`
	// TokenFile is set only by a command that the job's own user runs.
	TokenFile string `json:"token_file,omitempty"`
	// CAFile is the path of the fleet's authorities, and CA their certificates where the job has no such file.
	CAFile string `json:"ca_file,omitempty"`
	CA     string `json:"ca,omitempty"`
}

// ReachesOtherMachines reports whether a job on another machine has an address to report to.
func (f Fleet) ReachesOtherMachines() bool {
	return slices.ContainsFunc(f.Servers, func(server string) bool { return !IsLoopback(server) })
}

// IsLoopback reports whether a URL leads to whichever machine uses it.
func IsLoopback(server string) bool {
	address, err := url.Parse(server)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(address.Hostname())
	return strings.EqualFold(address.Hostname(), "localhost") || ip.IsLoopback() || ip.IsUnspecified()
}

// Card is a GPU model that a cap was made for.
type Card struct {
	Name string `json:"name"`
	// Model is the word by which the hook knows it among the driver's name, like "5090".
	Model string `json:"model"`
}

// Job is what a job is told about its cap.
type Job struct {
	// Cap tells the hook whether the rest is about the cap in force, or was inherited from another job.
	Cap proto.Bytes `json:"cap_bytes"`
	// Description names the workload and size in the job's last line.
	Description string `json:"description"`
	// Assumes says what the job must do for the cap to hold, in words that follow "the cap assumes".
	Assumes string `json:"assumes,omitempty"`
	// Alternatives says how to get the cap for a job that does otherwise, in words that follow "use".
	// Under Slurm, the plugin adds it.
	Alternatives string `json:"alternatives,omitempty"`
	// Reserve goes into the job's report.
	Reserve proto.Bytes `json:"reserve_bytes,omitempty"`
	// Cards and Settings are compared with what the job finds when CUDA starts. An empty setting is unset.
	Cards    []Card            `json:"cards,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`
	// IsSweptProgram says that the settings which the job's own Python makes were part of the measurement.
	IsSweptProgram bool `json:"swept_program,omitempty"`
	// Margin is set if the job's user can ask for another margin, as with fleetctl run or in a pod.
	Margin *Margin `json:"margin,omitempty"`
	// Question and Fleet are empty unless the cap came from a fleet.
	Question Question `json:"question,omitzero"`
	Fleet
}

// Margin lets the last line of a job that ran out of memory propose another margin.
type Margin struct {
	// Setting is where its user chooses one, in words that stand between "give" and an amount.
	Setting string `json:"setting"`
	// Now is the value that gives the present cap.
	Now proto.Bytes `json:"now_bytes"`
	// Most is the largest value that the card has room for, or nil if its size is not known.
	Most *proto.Bytes `json:"most_bytes,omitempty"`
}

// Encode returns the value of EnvJob.
func (j Job) Encode() string {
	text, _ := json.Marshal(j) // of strings and numbers, which cannot fail
	// Kubernetes expands $(NAME) in a value, and the Slurm plugin lists variables between semicolons.
	// Apptainer evaluates a value like a shell's text in double quotes.
	escapes := []string{"$", `\u0024`, ";", `\u003b`, "`", `\u0060`, `\\`, `\u005c`, `\"`, `\u0022`}
	return strings.NewReplacer(escapes...).Replace(string(text))
}
