package child

import (
	"path"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/security/credential"
	"github.com/oomfleet/oomfleet/proto"
)

// The variables that say where and for whom a process runs, by who sets them. Nobody chooses these for a job, and the
// agent's values describe the agent: a real job gets others. So they are not what a sweep withholds from it.
const (
	ofScheduler = "SLURM* SBATCH_* SRUN_* SALLOC_* PBS_* LSB_* LSF_* SGE_* FLUX_* _CONDOR_* KUBERNETES_* " +
		"JOB_ID JOB_NAME NSLOTS NCPUS *_NUM_THREADS *_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK"
	ofLauncher = "RANK *_RANK WORLD_SIZE *_WORLD_SIZE MASTER_ADDR MASTER_PORT TORCHELASTIC_* PMI_* PMIX_* OMPI_* " +
		"I_MPI_* HYDRA_BOOTSTRAP HYDRA_LAUNCHER_*"
	ofLogin = "_ PWD OLDPWD SHLVL SHELL HOST HOSTNAME LOGNAME USERNAME MAIL TERM COLORTERM COLUMNS LINES DISPLAY " +
		"LANGUAGE LC_* SSH_* XDG_* DBUS_* TMUX* *_PROXY *_proxy INVOCATION_ID JOURNAL_STREAM"
	ofModules = "LMOD_* MODULEPATH* MODULESHOME LOADEDMODULES CONDA_DEFAULT_ENV CONDA_EXE CONDA_SHLVL"
)

// describesSession reports whether a variable is one of those.
func describesSession(name, value string) bool {
	if name == "ENVIRONMENT" { // schedulers set it to this, but programs also use it to choose their settings
		return value == "BATCH"
	}
	patterns := strings.Fields(ofScheduler + " " + ofLauncher + " " + ofLogin + " " + ofModules)
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		isMatch, _ := path.Match(pattern, name) // the patterns are well formed
		return isMatch
	})
}

// findWithheld returns the agent's variables that a cell's run does not get, although a real job might. An empty one is
// as good as none.
func (c Config) findWithheld(cell proto.Cell) map[string]proto.WithheldVariable {
	_, isCommand := cell.Workload.Command()
	withheld := map[string]proto.WithheldVariable{}
	for _, entry := range c.Environ {
		name, value, _ := strings.Cut(entry, "=")
		_, isOfCell := cell.Env[name]
		isPassed := isOfCell || c.variable(name) != ""
		if isPassed || value == "" || describesSession(name, value) {
			continue
		}
		isCredential := credential.IsName(name) || credential.Is(name, value)
		isReserved := refuseEnv(map[string]string{name: value}, isCommand) != ""
		isPrivate := isCredential || isReserved
		withheld[name] = proto.WithheldVariable{Name: name, Private: isPrivate, Credential: isCredential}
	}
	return withheld
}
