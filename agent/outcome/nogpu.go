package outcome

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Most scripts fall back to the CPU if they find no GPU. Their tensors then take the host's RAM, and the job ends like
// one that asked for too little of it. This file finds the earlier line that tells the two apart.

// NoGPU is the sign in a log that a job could not use its GPU.
type NoGPU struct {
	// Line is where it stands; 0 if there is none.
	Line int
	// IsSure is false if the job may have used the GPU all the same.
	IsSure bool
	// Advice goes before the advice on the host's RAM.
	Advice string
}

// gpuFault is one way in which a log says that no GPU can be used.
type gpuFault struct {
	// words are sought in the compact text.
	words []string
	// advice follows a colon.
	advice string
	// mayBeHarmless is set for the complaints of a tool or library that the job's own work may not need.
	mayBeHarmless bool
}

const checkGPUAccess = "check that the job was given a GPU (Slurm: --gres, Docker: --gpus, Apptainer: --nv, " +
	"and CUDA_VISIBLE_DEVICES), that nvidia-smi works there, and that its libraries are builds for CUDA."

// gpuFaults begins with those that name a cause.
var gpuFaults = [...]gpuFault{
	{words: oldDriver.words, advice: oldDriverAdvice},
	{words: cudaMismatchWords, advice: upgradedDriverAdvice},
	{
		words:  []string{"torchnotcompiledwithcudaenabled"},
		advice: "this torch was built without CUDA, so install a build for CUDA.",
	},
	{
		words:  []string{"cuda-enabledjaxlibisnotinstalled"},
		advice: "this JAX was installed without CUDA, so install it with its CUDA plugin.",
	},
	{words: nvmlMismatchWords, advice: upgradedDriverAdvice, mayBeHarmless: true},
	{advice: checkGPUAccess, words: []string{
		// PyTorch and Lightning
		"warning:cudainitialization:", "foundnonvidiadriver", "nocudagpusareavailable", "nocuda-capabledevice",
		"butcudaisnotavailable", "butnoacceleratorisfound", "gpuavailable:false",
		// JAX, ColabFold and llama.cpp
		"nogpu/tpufound", "cudabackendfailedtoinitialize", "nogpudetected", "failedtoinitializecuda",
		// What scripts print
		"cudaavailable:false", "cudaisavailable:false", "is_available():false", "is_available()=false",
		"cudaisnotavailable", "cudanotavailable", "nogpufound", "nogpuavailable", "gpunotavailable",
		"gpuisnotavailable", "neithercudanormps",
	}},
	{advice: checkGPUAccess, mayBeHarmless: true, words: []string{
		"failedcalltocuinit", "skippingregisteringgpudevices", "failedtocreatecudaexecutionprovider",
		"couldn'tcommunicatewiththenvidiadriver", "failedtoinitializenvml", "nodeviceswerefound",
	}},
}

// usesGPUWords say that the job works on a GPU.
var usesGPUWords = []string{
	"GPU available: True", "CUDA available: True", "cuda available: True", "CUDA is available: True",
	"Running on GPU", "Created device /job:",
}

// namesCUDADevice matches the end of a line like "Using device: cuda:0", but no list of arguments with device='cuda'.
var namesCUDADevice = lazyregexp.New(`(?:\b[Uu]sing|\bon)(?: device)?:? cuda(?::[0-9]+)?\W*$`)

// gpuAccess has the last line that shows each of the gpuFaults, and the last that shows a GPU in use.
type gpuAccess struct {
	faultLines [len(gpuFaults)]int
	useLine    int
}

func (a *gpuAccess) seeUse(text string, line int) {
	const longestEnd = 32 // matching whole lines would slow down every log
	end := text[max(0, len(text)-longestEnd):]
	endsInDevice := strings.Contains(end, " cuda") && namesCUDADevice().MatchString(end)
	if endsInDevice || hasAny(text, usesGPUWords) {
		a.useLine = line
	}
}

// findGPUFaults notes the faults in the window.
func (s *logScan) findGPUFaults(f folded) {
	for i, fault := range gpuFaults {
		for _, words := range fault.words {
			if !f.has(words) {
				continue
			}
			line := s.startAt(strings.LastIndex(f.compact, words)).line
			s.around.gpu.faultLines[i] = max(s.around.gpu.faultLines[i], line)
		}
	}
}

// blameMissingGPU looks for a fault of the GPU behind a lack of host RAM.
func (s *logScan) blameMissingGPU() {
	kind := s.log.Reading.Kind
	isHost := kind == KindHostOOM || kind == KindHostOOMKill
	hadGPUError := s.log.LivedThrough > 0
	if !isHost || hadGPUError {
		return
	}
	s.log.NoGPU = s.around.gpu.findFault()
}

// findFault returns the fault that best names a cause, of those after which the log shows no GPU in use.
func (a *gpuAccess) findFault() NoGPU {
	var found NoGPU
	var remedy string
	for i, fault := range gpuFaults {
		if a.faultLines[i] <= a.useLine {
			continue
		}
		if found.Line == 0 {
			found.Line = a.faultLines[i]
			remedy = fault.advice
		}
		found.IsSure = found.IsSure || !fault.mayBeHarmless
	}
	if found.Line == 0 {
		return found
	}
	likelihood := "may have run"
	if found.IsSure {
		likelihood = "probably ran"
	}
	found.Advice = fmt.Sprintf("Line %d shows a problem with the GPU, so the job %s on the CPU, with all its tensors "+
		"in the host's RAM. Fix that first: %s The rest applies only if the job is meant for the CPU, "+
		"or fails on the GPU too.", found.Line, likelihood, remedy)
	return found
}
