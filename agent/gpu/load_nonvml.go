//go:build nonvml

package gpu

import "errors"

// load refuses: loading a library takes libc, and the tag nonvml is for the static
// program in the coordinator's image, which has none.
func load() (*nvml, error) {
	return nil, errors.New("this build of fleetctl cannot read GPUs: use the package, or the image oomfleet-agent")
}
