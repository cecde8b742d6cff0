package formulaset

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// DescribeChange returns a clause that says how the caps and reserves of a new fit differ from those of the revision
// before it. A revision holds the peaks and the verdicts too, so the limits may well be the same.
func DescribeChange(before, after Set) string {
	was := lists.Keep(before, proto.Coefficients.IsLimit)
	now := lists.Keep(after, proto.Coefficients.IsLimit)
	isSame := func(a, b proto.Coefficients) bool {
		return a.Target == b.Target && a.Domain == b.Domain && slices.Equal(a.Terms, b.Terms)
	}
	switch {
	case len(was) == 0 || len(now) == 0:
		return ""
	case slices.EqualFunc(was, now, isSame):
		return ": the cap and the reserve are unchanged"
	}
	return DescribeShift(before, after)
}

// DescribeShift returns a clause that says by how much the caps and reserves have risen, or else fallen. It is empty
// if they have done neither.
func DescribeShift(before, after Set) string {
	if more := before.Lack(after); more > 0 {
		return fmt.Sprintf(": up to %d MiB more", more.RoundUp(proto.MiB)/proto.MiB)
	}
	if less := after.Lack(before); less > 0 {
		return fmt.Sprintf(": up to %d MiB less", less.RoundUp(proto.MiB)/proto.MiB)
	}
	return ""
}
