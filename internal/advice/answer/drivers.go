package answer

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// AllDrivers, given as the driver of a question, asks for a quota that is safe under the drivers of all online agents
// with that GPU. If no agent is online, it means all drivers that were swept. A question may also list versions between
// commas, with or without AllDrivers.
const AllDrivers = "all"

// DriverQuota is what a job needs under one of several drivers.
type DriverQuota struct {
	Driver string      `json:"driver"`
	Quota  proto.Bytes `json:"quota_bytes"`
	Card   proto.Bytes `json:"card_bytes,omitempty"`
	// CarriedFrom is set if this quota was estimated from the results of another driver, and names that driver. Change
	// is the memory that the estimate adds. Unmeasured means that no cell has run under both drivers yet.
	CarriedFrom string      `json:"carried_from,omitempty"`
	Change      proto.Bytes `json:"change_bytes,omitempty"`
	Unmeasured  bool        `json:"unmeasured,omitempty"`
}

// String names the driver, and marks an estimate.
func (d DriverQuota) String() string {
	switch {
	case d.Unmeasured:
		return fmt.Sprintf("%s (NOT MEASURED yet, carried over from %s)", d.Driver, d.CarriedFrom)
	case d.CarriedFrom != "":
		return fmt.Sprintf("%s (carried over from %s, +%d MiB)", d.Driver, d.CarriedFrom, d.Change/proto.MiB)
	}
	return d.Driver
}

// DriverSummary lists the drivers that an answer is for.
func (r Recommendation) DriverSummary() string {
	var names []string
	for _, d := range r.Drivers {
		names = append(names, d.String())
	}
	return cmp.Or(strings.Join(names, ", "), r.Driver)
}

// MixesDrivers reports whether the answer covers drivers other than the one whose results it used.
func (r Recommendation) MixesDrivers() bool { return r.DriverSummary() != r.Driver }
