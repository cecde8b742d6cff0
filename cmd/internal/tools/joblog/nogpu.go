package joblog

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// Most scripts fall back to the CPU if they find no GPU. Their tensors then take the host's RAM, and the job ends like
// one that asked for too little of it. This file finds the earlier line that tells the two apart.

// NoGPU is the sign in a log that a job did not use its GPU.
type NoGPU struct {
	// Line is where it stands; 0 if there is none.
	Line int
	// IsSure is false if the job may have used the GPU all the same, or may have chosen the CPU.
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
	// isOfJAX is set if it shows that JAX itself has no GPU, whatever other libraries have.
	isOfJAX bool
}

const checkGPUAccess = "check that the job was given a GPU (Slurm: --gres, Docker: --gpus, Apptainer: --nv, " +
	"and CUDA_VISIBLE_DEVICES), that nvidia-smi works there, and that its libraries are builds for CUDA."

// gpuFaults begins with those that name a cause.
var gpuFaults = [...]gpuFault{
	{words: outcome.OldDriverWords, advice: outcome.OldDriverAdvice},
	{words: outcome.CUDAMismatchWords, advice: outcome.UpgradedDriverAdvice},
	{
		words:  []string{"torchnotcompiledwithcudaenabled"},
		advice: "this torch was built without CUDA, so install a build for CUDA.",
	},
	{
		words:   []string{"cuda-enabledjaxlibisnotinstalled"},
		advice:  "this JAX was installed without CUDA, so install it with its CUDA plugin.",
		isOfJAX: true,
	},
	{words: outcome.NVMLMismatchWords, advice: outcome.UpgradedDriverAdvice, mayBeHarmless: true},
	{advice: checkGPUAccess, isOfJAX: true, words: []string{
		"nogpu/tpufound", "cudabackendfailedtoinitialize", "nogpudetected,willbeusingcpu",
	}},
	{advice: checkGPUAccess, words: []string{
		// PyTorch and Lightning
		"warning:cudainitialization:", "foundnonvidiadriver", "nocudagpusareavailable", "nocuda-capabledevice",
		"butcudaisnotavailable", "butnoacceleratorisfound", "gpuavailable:false",
		// llama.cpp and NVIDIA's containers
		"failedtoinitializecuda", "nvidiadriverwasnotdetected",
		// What scripts print
		"cudaavailable:false", "cudaisavailable:false", "is_available():false", "is_available()=false",
		"cudaisnotavailable", "cudanotavailable", "nogpufound", "nogpuavailable", "gpunotavailable",
		"gpuisnotavailable", "nogpudetected", "neithercudanormps",
	}},
	{advice: checkGPUAccess, mayBeHarmless: true, words: []string{
		"failedcalltocuinit", "skippingregisteringgpudevices", "failedtocreatecudaexecutionprovider",
		"couldn'tcommunicatewiththenvidiadriver", "failedtoinitializenvml", "nodeviceswerefound",
		"'cudaexecutionprovider'isnotinavailable",
	}},
}

// gpuAccess has the last line of each thing that a log may say about its device; 0 for none.
type gpuAccess struct {
	faultLines [len(gpuFaults)]int
	// availableLine shows that a GPU can be used, and useLine that one is.
	availableLine, useLine int
	// notFoundLine says that no GPU was found, and cpuLine that the work is done on the CPU.
	notFoundLine, cpuLine int
}

// see takes a line without its colours and prefixes.
func (a *gpuAccess) see(text string, line int) {
	switch readDevice(text) {
	case usesGPU:
		a.useLine = line
		a.availableLine = line
	case hasGPU:
		a.availableLine = line
	case leavesGPUIdle:
		a.availableLine = line
		a.cpuLine = line
	case findsNoGPU:
		a.notFoundLine = line
	case usesCPU:
		a.cpuLine = line
	case saysNoDevice:
	}
}

// findGPUFaults notes the faults in the window.
func (s *logScan) findGPUFaults(f outcome.Folded) {
	for i, fault := range gpuFaults {
		for _, words := range fault.words {
			if f.Has(words) {
				s.around.gpu.faultLines[i] = max(s.around.gpu.faultLines[i], s.findLastMessage(f.Compact, words))
			}
		}
	}
}

// findLastMessage returns the last line that has these words and is no source code, or 0.
func (s *logScan) findLastMessage(compact, words string) int {
	for {
		at := strings.LastIndex(compact, words)
		if at < 0 {
			return 0
		}
		start := s.startAt(at)
		if !isSourceCode(compact[start.at : at+len(words)]) {
			return start.line
		}
		compact = compact[:start.at]
	}
}

// blameMissingGPU looks for a sign that a lack of host RAM came from work on the CPU.
func (s *logScan) blameMissingGPU() {
	if hadGPUError := s.log.LivedThrough > 0; hadGPUError {
		return
	}
	if s.isXLAOnCPU() {
		s.log.Reading = outcome.Reading{Kind: outcome.KindHostOOM, Tried: s.log.Reading.Tried}
	}
	if kind := s.log.Reading.Kind; kind == outcome.KindHostOOM || kind == outcome.KindHostOOMKill {
		s.log.NoGPU = s.around.gpu.explain()
	}
}

// isXLAOnCPU reports whether the error is XLA's, and about the host's RAM. XLA raises the same error on every device.
func (s *logScan) isXLAOnCPU() bool {
	if s.log.Reading.Kind != outcome.KindXLA || s.log.Reading.IsWarning {
		return false
	}
	gpu := &s.around.gpu
	// Only XLA's allocator for the CPU has these words, so any library's sign will do beside them.
	hasWordsOfCPU := strings.Contains(s.window, "outofmemoryallocating")
	for i, fault := range gpuFaults {
		line := gpu.faultLines[i]
		if !fault.isOfJAX || line == 0 || line > s.log.Line {
			continue
		}
		if hasWordsOfCPU || line > gpu.availableLine {
			return true
		}
	}
	return hasWordsOfCPU && gpu.explain().Line > 0
}

// explain returns the sign that best names a cause.
func (a *gpuAccess) explain() NoGPU {
	if fault := a.findFault(); fault.Line > 0 {
		return fault
	}
	if a.cpuLine == 0 || a.useLine > 0 { // a job on the GPU often leaves a part of its work to the CPU
		return NoGPU{}
	}
	advice := fmt.Sprintf("Line %d suggests that the job ran on the CPU, with its tensors in the host's RAM. "+
		"If it was meant for a GPU, first check which device the script selects. Also %s %s",
		a.cpuLine, checkGPUAccess, restIsForCPU)
	return NoGPU{Line: a.cpuLine, Advice: advice}
}

const restIsForCPU = "The rest applies only if the job is meant for the CPU, or fails on the GPU too."

// findFault returns the fault that best names a cause, of those after which the log shows no working GPU.
func (a *gpuAccess) findFault() NoGPU {
	var found NoGPU
	var remedy string
	for i, fault := range gpuFaults {
		if a.faultLines[i] <= a.availableLine {
			continue
		}
		if found.Line == 0 {
			found.Line = a.faultLines[i]
			remedy = fault.advice
		}
		found.IsSure = found.IsSure || !fault.mayBeHarmless
	}
	if found.Line == 0 && a.notFoundLine > a.availableLine {
		found = NoGPU{Line: a.notFoundLine, IsSure: true}
		remedy = checkGPUAccess
	}
	if found.Line == 0 {
		return found
	}
	if hasUsedGPU := a.useLine > 0; hasUsedGPU { // the fault may be another library's, or that of a later attempt
		found.IsSure = false
	}
	likelihood := "may have run"
	if found.IsSure {
		likelihood = "probably ran"
	}
	found.Advice = fmt.Sprintf("Line %d shows a problem with the GPU, so the job %s on the CPU, with all its tensors "+
		"in the host's RAM. Fix that first: %s %s", found.Line, likelihood, remedy, restIsForCPU)
	return found
}
