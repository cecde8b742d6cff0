package jobreport

import (
	"encoding/json"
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
	// Insecure lets the job send its token without TLS.
	Insecure bool `json:"insecure,omitempty"`
	// TokenFile is set only by a command that the job's own user runs.
	TokenFile string `json:"token_file,omitempty"`
	// CAFile is the path of the fleet's authorities, and CA their certificates where the job has no such file.
	CAFile string `json:"ca_file,omitempty"`
	CA     string `json:"ca,omitempty"`
}

// Job is what a job is told about its cap.
type Job struct {
	// Cap tells the hook whether the rest is about the cap in force, or was inherited from another job.
	Cap proto.Bytes `json:"cap_bytes"`
	// Description names the workload and size in the job's last line.
	Description string `json:"description"`
	// Margin is set if the job's user can ask for another margin, as with fleetctl run.
	Margin *Margin `json:"margin,omitempty"`
	// Question and Fleet are empty unless the cap came from a fleet.
	Question Question `json:"question,omitzero"`
	Fleet
}

// Margin lets the last line of a job that ran out of memory propose a value for --margin.
type Margin struct {
	// Now is the value that gives the present cap.
	Now proto.Bytes `json:"now_bytes"`
	// Most is the largest value that the card has room for, or nil if its size is not known.
	Most *proto.Bytes `json:"most_bytes,omitempty"`
}

// Encode returns the value of EnvJob.
func (j Job) Encode() string {
	text, _ := json.Marshal(j) // of strings and numbers, which cannot fail
	// Kubernetes expands $(NAME) in a value, and the Slurm plugin lists variables between semicolons.
	return strings.NewReplacer("$", `\u0024`, ";", `\u003b`).Replace(string(text))
}
