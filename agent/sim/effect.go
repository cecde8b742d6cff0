package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/security/credential"
	"github.com/oomfleet/oomfleet/proto"
)

// effect is what a variable outside the allocator did in the recorded runs
// (testdata/esmfold_h200_runs.jsonl). None of these variables changed the allocator's
// numbers, and each applies at every length and batch size, for the reason given beside it.
type effect struct {
	name, value string
	// context and outside are what the context, and all bytes outside the
	// allocator at the peak, take more.
	context, outside proto.Bytes
	seconds          float64
}

var effects = []effect{
	{name: "CUDA_MODULE_LOADING", value: "LAZY"}, // torch's own default
	// Outside at L256 and L384: 1,863,122,944 bytes; context 1,319,960,576
	// and 1,322,057,728, of which the smaller is taken.
	{name: "CUDA_MODULE_LOADING", value: "EAGER",
		context: 1_319_960_576 - recordedContext, outside: 1_863_122_944 - 722_272_256, seconds: 2.4},
	// Recorded at L256. The variable only forbids TF32, which PyTorch does not
	// use for matrix products by default.
	{name: "NVIDIA_TF32_OVERRIDE", value: "0"},
	// Recorded at L256. 32 MiB is PyTorch's default workspace on an H200, so the allocator
	// sees the same requests. The saving is cuBLAS's own, and does not depend on the input:
	// smaller workspaces saved the same 64 MiB at L256 (:0:0) and at L384 (:16:8).
	{name: "CUBLAS_WORKSPACE_CONFIG", value: ":4096:8", outside: -32 * proto.MiB},
}

// environment is a run's environment, understood.
type environment struct {
	conf     string // the allocator's settings as text
	settings allocator.Settings
	effect   effect // the sum of all effects
}

// rejection is why a run ends before it begins. bad says that the cell itself
// is wrong; otherwise only this simulator cannot answer it.
type rejection struct {
	exception string
	message   string
	bad       bool
}

func (r *rejection) Error() string { return r.message }

func unsupported(format string, args ...any) error {
	return &rejection{exception: "Unsupported", message: fmt.Sprintf(format, args...)}
}

// understand reads the environment of a request.
func understand(req runner.Request) (environment, error) {
	var e environment
	conf := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(req.Env)) {
		value := req.Env[name]
		if name == allocator.EnvConf || name == allocator.EnvConfNew {
			conf[name], e.conf = value, value
			continue
		}
		i := slices.IndexFunc(effects, func(k effect) bool { return k.name == name && k.value == value })
		if i < 0 {
			return e, unsupported("the effect of %s=%s was not recorded: a simulated agent supports only the allocator's own variables, and %s",
				name, credential.HideValues(req.Env)[name], knownEffects())
		}
		e.effect.context += effects[i].context
		e.effect.outside += effects[i].outside
		e.effect.seconds += effects[i].seconds
	}
	settings, err := allocator.SettingsFromEnv(conf)
	switch {
	case errors.Is(err, allocator.ErrBackend):
		return e, unsupported("the simulator knows only PyTorch's own allocator, and not backend:cudaMallocAsync: " +
			"measure this cell on a real GPU")
	case err != nil:
		return e, &rejection{exception: "ValueError", message: err.Error(), bad: true}
	}
	e.settings = settings
	return e, nil
}

func knownEffects() string {
	return strings.Join(lists.Map(effects, func(k effect) string { return k.name + "=" + k.value }), ", ")
}
