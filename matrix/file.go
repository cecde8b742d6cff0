package matrix

import (
	"reflect"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// APIVersion is what a matrix file says of itself in its apiVersion key.
const APIVersion = "oomfleet/v1"

// Bounds of values. They are far above what a run can use and keep a typing
// mistake from becoming a sweep.
const (
	MaxSeqLen    = proto.MaxSeqLen
	MaxBatch     = 65_536
	MaxChunkSize = 65_536
	MaxRecycles  = 64
)

// Limits of a sweep: what applies when limits.max_cells is not set, and what
// no file can lift.
const (
	DefaultMaxCells = 10_000
	HardMaxCells    = 100_000
)

// File is a test matrix for OOMFleet: the combinations of axes whose GPU memory
// boundary the fleet finds.
//
// It is the shape of the document that people write. The parser takes the names
// of its keys from here, and schema.json is generated from here, so the two and
// this text cannot drift apart; the values themselves are read from the source.
type File struct {
	// The version of this format: oomfleet/v1.
	APIVersion string `json:"apiVersion"`
	// The sweep's name: lower-case letters, digits and hyphens.
	Name     string       `json:"name"`
	Workload FileWorkload `json:"workload"`
	Target   FileTarget   `json:"target,omitzero"`
	Axes     FileAxes     `json:"axes"`
	// Rules that take cells out of the product of the axes. A rule that matches nothing is an error.
	Exclude []FileRule `json:"exclude,omitempty"`
	// Rules that add cells after the exclusions. An axis that a rule leaves out means every value of that axis.
	Include []FileRule `json:"include,omitempty"`
	Quota   FileQuota  `json:"quota,omitzero"`
	Search  FileSearch `json:"search,omitzero"`
	Limits  FileLimits `json:"limits,omitzero"`
	// Sweep again automatically on each new driver or GPU. Without it a matrix is swept once.
	Rollout FileRollout `json:"rollout,omitzero"`
}

// FileWorkload is the program that every cell runs.
type FileWorkload struct {
	// One of esmfold, esmfold2, or module:function for a program of your own.
	Name string `json:"name,omitempty"`
	// For esmfold: model, weights, stem, convert, trunk, recycles. For esmfold2: weights, dtype, recycles, residues. For a program of your own: any names with plain values, passed on as text.
	// For a command: a value for each {name} in it. To try several values, use axes.params.
	Params map[string]string `json:"params,omitempty"`
	// Instead of name: one of the commands in the agents' configuration, by its name.
	Command string `json:"command,omitempty"`
	// Variables that the job looks up and that have no effect on its memory. Its answers are trusted without them.
	IgnoreEnv []string `json:"ignore_env,omitempty"`
	// Parameters of which a smaller value never needs more memory, such as the number of new tokens.
	UpperLimits []string `json:"upper_limits,omitempty"`
}

// FileESMFold is the parameters of the workload esmfold.
type FileESMFold struct {
	// The published configuration to build: esmfold_v1 (default) or esmfold_8b.
	Model string `json:"model,omitempty"`
	// Either random (default; memory does not depend on the values of weights) or the absolute path of a checkpoint on the agents.
	Weights string `json:"weights,omitempty"`
	// The language model's data type; default bfloat16.
	Stem string `json:"stem,omitempty"`
	// The folding trunk's data type; default float32.
	Trunk string `json:"trunk,omitempty"`
	// How often the trunk runs again (num_recycles); default 1.
	Recycles Recycles `json:"recycles,omitempty"`
	// Where the language model is converted from float32: cpu (default), or gpu as in Hugging Face's notebook.
	Convert string `json:"convert,omitempty"`
}

// FileESMFold2 is the parameters of the workload esmfold2. Its batch is num_diffusion_samples.
type FileESMFold2 struct {
	// Either random (default) or the absolute path of a checkpoint on the agents.
	Weights string `json:"weights,omitempty"`
	// The model's data type; default bfloat16.
	Dtype string `json:"dtype,omitempty"`
	// How often the trunk runs again (num_loops); default 3.
	Recycles Recycles `json:"recycles,omitempty"`
	// One-letter codes that are repeated to make the protein; default W, which has the most atoms.
	Residues string `json:"residues,omitempty"`
}

// FileTarget is the hardware that the sweep is for.
type FileTarget struct {
	// The GPU model as NVML names it, for example NVIDIA H200; default installed, every model that the registered agents have.
	GPU string `json:"gpu,omitempty"`
}

// FileAxes is the values to combine. Each is one value or a list of values.
type FileAxes struct {
	// Sequence lengths in residues.
	SeqLen SeqLens `json:"seq_len"`
	// Sequences at once; default 1.
	Batch Batches `json:"batch,omitempty"`
	// The trunk's chunk sizes; 0 (default) is no chunking.
	ChunkSize ChunkSizes `json:"chunk_size,omitempty"`
	// Driver versions as NVML prints them, taken as text, or a branch such as 580 for its installed drivers.
	// Default installed, every driver that registered agents have on the target GPU.
	Driver Drivers `json:"driver,omitempty"`
	// Environments that the runner gets; default one item {}, which adds nothing.
	// A list of values for a variable gives an environment for each, and null in it leaves the variable unset.
	Env Envs `json:"env,omitempty"`
	// The workload's own settings, as in precision: [float32, bfloat16]. Several lists multiply.
	// A command takes each as {name}, or has the switch {--name} if it is true.
	// They replace values of the same name in workload.params.
	Params ParamSets `json:"params,omitempty"`
}

// FileRule selects cells: each key is one value or a list of values, a key that
// is left out means every value of that axis.
type FileRule struct {
	SeqLen    RuleNumbers `json:"seq_len,omitempty"`
	Batch     RuleNumbers `json:"batch,omitempty"`
	ChunkSize RuleNumbers `json:"chunk_size,omitempty"`
	Driver    Drivers     `json:"driver,omitempty"`
	// Whole environments: {} matches the default settings only.
	Env Envs `json:"env,omitempty"`
	// Values of parameters. A parameter that is left out means every value of it.
	Params ParamSets `json:"params,omitempty"`
}

// FileQuota is the limit whose boundary is looked for.
type FileQuota struct {
	// What a quota limits: allocator (default: bytes that PyTorch's allocator reserves), process (the whole process) or device (what is left of the card).
	Kind string `json:"kind,omitempty"`
	// No probe goes below; a multiple of the step, or the next one above. Default: no bound.
	Min Amount `json:"min,omitempty"`
	// No probe goes above; a multiple of the step, or the next one below. Default: the card's memory.
	Max Amount `json:"max,omitempty"`
	// The grid of quotas: a multiple of 2MiB, which is the default.
	Step Amount `json:"step,omitempty"`
}

// FileSearch is how boundaries are looked for.
type FileSearch struct {
	// Either predict (default: replay recordings, certify with real probes) or bisect (real probes only).
	Strategy string `json:"strategy,omitempty"`
	// Which predictions real probes certify: edges (default), all, none, or "sample N%".
	Certify string `json:"certify,omitempty"`
	// The most runs that a group of cells may spend on testing its formulas at sizes outside the matrix; default 24, and 0 turns them off.
	Checks *int `json:"checks,omitempty" jsonschema:"minimum=0,maximum=1000"`
}

// FileLimits keeps a typing mistake from becoming a sweep.
type FileLimits struct {
	// The most cells that the file may expand to; default 10000.
	MaxCells MaxCells `json:"max_cells,omitempty"`
}

// FileRollout makes the coordinator sweep the matrix again by itself, and says
// what a comparison with the sweep before takes for a change.
type FileRollout struct {
	// When to sweep again: new-stack, whenever an agent has a GPU, driver or job that is not covered. Required.
	On string `json:"on"`
	// The most sweeps that start by themselves within 24 hours; default 4.
	MaxPerDay MaxPerDay `json:"max_per_day,omitempty"`
	// The difference that does not matter; default 16MiB.
	Margin Amount `json:"margin,omitempty"`
	// The rate at which verdicts should hold, 0.5 to 0.999; default 0.95.
	Confidence Confidence `json:"confidence,omitempty"`
	// How many more recordings a cell gets that a comparison cannot decide; default 0, none.
	Repeat Repeats `json:"repeat,omitempty"`
	// The time between spot checks for changes that no file shows, such as an edit inside a package; default never.
	SpotCheck Interval `json:"spot_check,omitempty"`
}

// The types of values that the schema describes in detail; nothing is decoded
// into them.
type (
	// SeqLens is one sequence length or a list of them.
	SeqLens []int
	// Batches is one batch size or a list of them.
	Batches []int
	// ChunkSizes is one chunk size or a list of them.
	ChunkSizes []int
	// RuleNumbers is one number or condition, such as ">256", or a list of them.
	RuleNumbers []int
	// Drivers is one driver version or a list of them.
	Drivers []string
	// Envs is one environment or a list of them.
	Envs []map[string]string
	// ParamSets is one set of a workload's parameters or a list of them.
	ParamSets []map[string]string
	// Amount is an amount of memory: bytes, or a number with a binary unit.
	Amount string
	// Recycles is a number of recycles.
	Recycles int
	// MaxCells is a number of cells.
	MaxCells int
	// MaxPerDay is a number of sweeps.
	MaxPerDay int
	// Repeats is a number of recordings.
	Repeats int
	// Interval is a time in minutes, hours or days, like 12h or 7d.
	Interval string
	// Confidence is a rate between one half and one.
	Confidence float64
)

// keysOf lists the YAML keys of a struct of this file in the order in which they
// are declared.
func keysOf(shape reflect.Type) []string {
	var keys []string
	for field := range shape.Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		keys = append(keys, key)
	}
	return keys
}
