package answer

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// AllDrivers, given in place of a driver version, asks for a quota that is safe under the driver of every GPU of the
// job's model that the fleet remembers, online or not. If it remembers none, that is every measured driver. A question
// may also list versions between commas, with or without AllDrivers.
const AllDrivers = "all"

// DriverQuota is the GPU memory that a job needs under one NVIDIA driver version.
type DriverQuota struct {
	Driver string      `json:"driver"`
	Quota  proto.Bytes `json:"quota_bytes"`
	Card   proto.Bytes `json:"card_bytes,omitempty"`
	// CarriedFrom names the other driver from whose results Quota was estimated, if any. Change is the memory that the
	// estimate adds. Unmeasured means that no job has run under both drivers yet.
	CarriedFrom string      `json:"carried_from,omitempty"`
	Change      proto.Bytes `json:"change_bytes,omitempty"`
	Unmeasured  bool        `json:"unmeasured,omitempty"`
	// KeptBy is set if only offline GPUs have this driver. It names them, and says how to remove them.
	KeptBy string `json:"kept_by,omitempty"`
}

// String returns the driver version, with a remark if its memory limit was estimated from another driver.
func (d DriverQuota) String() string {
	switch {
	case d.Unmeasured:
		return fmt.Sprintf("%s (NOT MEASURED yet, carried over from %s)", d.Driver, d.CarriedFrom)
	case d.CarriedFrom != "":
		return fmt.Sprintf("%s (carried over from %s, +%d MiB)", d.Driver, d.CarriedFrom, d.Change/proto.MiB)
	}
	return d.Driver
}

// DriverSummary lists the driver versions for which the recommendation holds.
func (r Recommendation) DriverSummary() string {
	var names []string
	for _, d := range r.Drivers {
		names = append(names, d.String())
	}
	return cmp.Or(strings.Join(names, ", "), r.Driver)
}

// MixesDrivers reports whether the recommendation also covers drivers that its measurements were not made with.
func (r Recommendation) MixesDrivers() bool { return r.DriverSummary() != r.Driver }
