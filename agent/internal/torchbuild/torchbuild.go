// Package torchbuild says which build of torch suits a card and its driver. A build must be old enough for the driver,
// and have kernels for the card. The package reads no hardware.
//
// The facts are from NVIDIA's release notes, and from the support matrix in PyTorch's RELEASE.md.
//
// Start reading at AdviseOldDriver.
package torchbuild

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Generation is a range of cards that need the same builds.
type Generation int

// The generations.
const (
	Unknown Generation = iota
	MaxwellToVolta
	TuringToHopper
	Blackwell
)

// The builds that advice names.
const (
	cuda118 = "CUDA 11.8 (torch 2.7 or older)"
	cuda126 = "CUDA 12.6"
	cuda128 = "CUDA 12.8 (torch 2.7 to 2.11)"
	cuda13  = "CUDA 13"
)

// CardRule is the advice for a card that is not known.
const CardRule = "The build must also suit the card: a V100 or older needs CUDA 12.6 or older under any driver, " +
	"and an RTX 50 or other Blackwell card needs CUDA 12.8 or later."

// These match the names that the driver reports, in upper case.
var (
	blackwellName = lazyregexp.New(`BLACKWELL|\bRTX PRO\b|\bRTX 50[5-9]0|\bG?B(?:10|[1-3]00)\b`)
	turingName    = lazyregexp.New(`RTX|\bGTX 16|\b(?:T|A|L|G?H)[0-9]{1,4}[A-Z]?\b`)
	maxwellName   = lazyregexp.New(`\bTITAN [VX]|\bGTX (?:9|10)[0-9]0|\bG?[MPV][0-9]{1,4}[A-Z]{0,2}\b`)
)

// GenerationOfName tells a card's generation by its name, since torch cannot ask the card under too old a driver.
func GenerationOfName(name string) Generation {
	name = strings.ToUpper(name)
	switch {
	case blackwellName().MatchString(name):
		return Blackwell
	case turingName().MatchString(name):
		return TuringToHopper
	case maxwellName().MatchString(name):
		return MaxwellToVolta
	}
	return Unknown
}

// GenerationOfCapability tells a card's generation by its compute capability.
func GenerationOfCapability(major, minor int) Generation {
	const maxwell, turing, blackwell, lastBlackwell = 50, 75, 100, 129
	switch capability := 10*major + minor; {
	case capability < maxwell || capability > lastBlackwell:
		return Unknown
	case capability < turing:
		return MaxwellToVolta
	case capability < blackwell:
		return TuringToHopper
	}
	return Blackwell
}

// Needs names the builds that have kernels for these cards. It is empty if they are not limited to some.
func (g Generation) Needs() string {
	switch g {
	case MaxwellToVolta:
		return "a build for CUDA 12.6 or older"
	case Blackwell:
		return "2.7 or later, for CUDA 12.8 or later"
	}
	return ""
}

// suits reports whether PyTorch's builds for a version of CUDA have kernels for these cards. A few releases for
// CUDA 12.8 had some for older cards, but a driver's upgrade is not advised on that chance.
func (g Generation) suits(cuda string) bool {
	major, minor := parseVersion(cuda)
	isFrom128 := major > 12 || (major == 12 && minor >= 8)
	switch g {
	case MaxwellToVolta:
		return !isFrom128
	case Blackwell:
		return isFrom128
	}
	return true
}

// newestBuild names the newest build that has kernels for these cards and runs under a driver's branch, if any does.
func (g Generation) newestBuild(branch int) string {
	switch {
	case branch >= firstDriver(13) && g != MaxwellToVolta:
		return cuda13
	case branch >= firstDriver(12) && g == Blackwell:
		return cuda128
	case branch >= firstDriver(12):
		return cuda126
	case branch >= firstDriver(11) && g != Blackwell:
		return cuda118
	}
	return ""
}

// firstDriver returns the first Linux driver for a major version of CUDA, or 0 if that is not known.
func firstDriver(cudaMajor int) int {
	return map[int]int{11: 450, 12: 525, 13: 580}[cudaMajor]
}

// IsDriverTooOld reports whether a driver is known to be older than a version of CUDA needs.
func IsDriverTooOld(driver, cuda string) bool {
	branch, _ := parseVersion(driver)
	cudaMajor, _ := parseVersion(cuda)
	return branch < firstDriver(cudaMajor)
}

// AdviseOldDriver says what to do if a driver is too old for a torch that was built for a version of CUDA.
func AdviseOldDriver(card, driver, cuda string) string {
	generation := GenerationOfName(card)
	branch, _ := parseVersion(driver)
	build := generation.newestBuild(branch)
	if !generation.suits(cuda) {
		advice := fmt.Sprintf("a newer driver alone would not help, since the %s needs another build", card)
		if build == "" {
			branch = firstDriver(13) // it runs every card from Maxwell on
			build = fmt.Sprintf("%s, and driver %d", generation.newestBuild(branch), branch)
		}
		return advice + "; install torch for " + build
	}

	cudaMajor, _ := parseVersion(cuda)
	advice := "upgrade the driver"
	if IsDriverTooOld(driver, cuda) {
		advice += fmt.Sprintf(" to %d or later", firstDriver(cudaMajor))
	}
	// A driver may be too old for a build of its own major version, and would then refuse that one too.
	isOlderCUDA := branch < firstDriver(cudaMajor) || firstDriver(cudaMajor) == 0
	if build != "" && isOlderCUDA {
		advice += ", or install torch for " + build
	} else {
		advice += ", or install torch for the version of CUDA that nvidia-smi shows"
	}
	if generation == Unknown {
		advice += ". " + strings.TrimSuffix(CardRule, ".")
	}
	return advice
}

// parseVersion returns the first two numbers of a version. One that cannot be read is 0, and so older than any.
func parseVersion(version string) (major, minor int) {
	parts := strings.Split(version+".", ".")
	major, _ = strconv.Atoi(parts[0])
	minor, _ = strconv.Atoi(parts[1])
	return major, minor
}
