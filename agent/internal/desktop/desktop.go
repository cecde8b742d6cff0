// Package desktop holds the limits by which an agent tells a quiet desktop on its GPU from a job.
// It reads no hardware.
package desktop

import "github.com/oomfleet/oomfleet/proto"

const (
	// MaxListed is the most that graphics programs may hold. Those of an idle RTX 5090 with
	// GNOME and a browser were published with 2,311 MiB.
	MaxListed = 3 * proto.GiB
	// MaxUnlisted is the most that may be in use without a listed process. That RTX 5090 had 133 MiB,
	// and an RTX 4080 SUPER with KDE 244. Such memory may as well be a job's, so it gets less.
	MaxUnlisted = proto.GiB
	// BusyUtilization is the percentage from which small graphics or unlisted use is a job.
	BusyUtilization = 50
)
