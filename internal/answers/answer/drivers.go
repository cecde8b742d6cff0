package answer

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// AllDrivers, given in place of a driver version, asks for a quota that is safe under the driver of every GPU of the
// job's model that the fleet remembers, online or not. If it remembers none, that is every measured driver. A question
// may also list versions between commas, with or without AllDrivers.
const AllDrivers = "all"

// maxDrivers is how many drivers one question may list, which bounds its work.
const maxDrivers = 32

// SplitDrivers returns the versions in a list, and AllDrivers if it has that. The error is a *Refusal.
func SplitDrivers(list string) ([]string, error) {
	names := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	if len(names) == 0 || len(names) > maxDrivers {
		return nil, Refusef(BadQuestion, "driver must be a version, up to %d versions between commas, or %s", maxDrivers, AllDrivers)
	}
	return names, nil
}

// IsVersion reports whether an installed version like 2.15.0+cu130 matches a version that a user named, like 2.15 or
// 2.15.0. An empty name matches every version.
func IsVersion(installed, named string) bool {
	return named == "" || installed == named || strings.HasPrefix(installed, named+".") || strings.HasPrefix(installed, named+"+")
}

// DriverQuota is the GPU memory that a job needs under one NVIDIA driver version.
type DriverQuota struct {
	Driver string      `json:"driver"`
	Quota  proto.Bytes `json:"quota_bytes"`
	// Reserve is for the whole process.
	Reserve proto.Bytes `json:"reserve_bytes,omitempty"`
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
	return cmp.Or(strings.Join(lists.Map(r.Drivers, DriverQuota.String), ", "), r.Driver)
}

// MixesDrivers reports whether the recommendation also covers drivers that its measurements were not made with.
func (r Recommendation) MixesDrivers() bool { return r.DriverSummary() != r.Driver }
