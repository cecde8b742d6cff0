package joblog

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// deviceStatement is what one line of a log says about the device that the job works on.
type deviceStatement int

const (
	saysNoDevice deviceStatement = iota
	usesGPU
	hasGPU
	leavesGPUIdle
	findsNoGPU
	usesCPU
)

var (
	deviceNames = []string{"cuda", "CUDA", "GPU", "gpu", "CPU", "cpu", "Created device"}
	// These are in lower case.
	hasGPUWords  = []string{"gpu available: true", "cuda available: true", "cuda is available: true"}
	usesGPUWords = []string{"created device /job:", "used: true"}
	// choiceWords stand before the device that a program has chosen.
	choiceWords = []string{
		"using", "using device", "set to use", "will use", "device set to", "device to", "accelerator to",
		"running on", "training on", "on device", "will be on", "will run on",
		"falling back to", "defaulting to", "switching to",
	}
)

var (
	// onCUDADevice matches the end of a line like "Model loaded on cuda:0".
	onCUDADevice = lazyregexp.New(`\bon cuda(?::[0-9]+)?\W*$`)
	// afterDevice matches what may follow a device's name, unlike "CPU decoder", "CUDA 12.6" or "GPU: False".
	afterDevice = lazyregexp.New(`^(?:[: ][0-9]\b(?:[^.]|\.?$)|\W*$|['"]?[.,;!](?: |$)|` +
		` \(| (?:instead|because|only)\b)`)
	// unrealClause matches a clause that denies, supposes or advises.
	unrealClause = lazyregexp.New(`(?:\b(?:not|if|when|unless|without|try|consider|by)|n't)\b[^.,;:]*$`)
	noGPUFound   = lazyregexp.New(`\bno (?:[\w-]+ ){0,2}(?:gpus?|cuda)(?: devices?)?(?: is| are| was| were)? ` +
		`(?:found|detected|discovered|available|visible)\b`)
	// sourceCode matches the start of a command that set -x echoes, or of a statement that prints or raises a text.
	// It needs no spaces.
	sourceCode = lazyregexp.New(`^(?:\++ ?[A-Za-z_./\[]|(?:print|\w+\.\w+)\(f?["']|raise ?\w+\(|echo ?["'])`)
)

func isSourceCode(line string) bool { return sourceCode().MatchString(line) }

// readDevice reads a line without colours and prefixes.
func readDevice(line string) deviceStatement {
	if !hasAny(line, deviceNames) || isSourceCode(line) {
		return saysNoDevice
	}
	lower := strings.ToLower(line)
	isAvailable := hasAny(lower, hasGPUWords)
	switch {
	case isAvailable && strings.Contains(lower, "used: false"): // Lightning
		return leavesGPUIdle
	case showsGPUInUse(line, lower):
		return usesGPU
	case isAvailable:
		return hasGPU
	case saysNoGPUFound(lower):
		return findsNoGPU
	case choosesDevice(line, lower, "cpu"), strings.Contains(lower, "fp16 is not supported on cpu"): // Whisper
		return usesCPU
	}
	return saysNoDevice
}

func showsGPUInUse(line, lower string) bool {
	if hasAny(lower, usesGPUWords) || strings.Contains(line, "Running on GPU") {
		return true
	}
	const longestEnd = 32 // matching whole lines would slow down every log
	end := line[max(0, len(line)-longestEnd):]
	endsInDevice := strings.Contains(end, "on cuda") && onCUDADevice().MatchString(end)
	return endsInDevice || choosesDevice(line, lower, "cuda") || choosesDevice(line, lower, "gpu")
}

func saysNoGPUFound(lower string) bool {
	if !strings.Contains(lower, "no ") {
		return false
	}
	match := noGPUFound().FindStringIndex(lower)
	return match != nil && !unrealClause().MatchString(lower[:match[0]])
}

// choosesDevice reports whether a line says that the program works on this device. A list of settings does not, since
// device='cuda' is only what was asked for.
func choosesDevice(line, lower, device string) bool {
	const mostMentions = 4
	for before, after := range outcome.FindMentions(lower, device, mostMentions) {
		before = strings.TrimSuffix(strings.TrimRight(before, ` :='"`), " the")
		endsBefore := func(words string) bool { return strings.HasSuffix(before, words) }
		isLabelled := before == "device" && strings.HasPrefix(line, "Device")
		if !isLabelled && !slices.ContainsFunc(choiceWords, endsBefore) {
			continue
		}
		if afterDevice().MatchString(after) && !unrealClause().MatchString(before) {
			return true
		}
	}
	return false
}
