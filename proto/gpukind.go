package proto

import "strings"

// GPUKind says whether a GPU and its driver exist. Stored results tell it only by the end of the driver's name.
type GPUKind int

const (
	// GPUReal is a real card under a real driver. A simulated agent that replays its recordings has this kind too.
	GPUReal GPUKind = iota
	// GPUSynthetic is a simulated card under an invented driver, which stands for a rollout.
	GPUSynthetic
	// GPUVirtual runs real jobs on libraries that allocate as a card would, and compute nothing.
	GPUVirtual
)

// GPUKindOf returns the kind of the GPUs that have a driver.
func GPUKindOf(driver string) GPUKind {
	switch {
	case strings.HasSuffix(driver, "virtual"):
		return GPUVirtual
	case strings.HasSuffix(driver, "-synthetic"):
		return GPUSynthetic
	}
	return GPUReal
}

// GPUKind returns the kind of the stack's GPU.
func (s Stack) GPUKind() GPUKind { return GPUKindOf(s.Driver) }
