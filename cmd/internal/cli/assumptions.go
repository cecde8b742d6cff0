package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// WriteAssumptions says how the jobs of some groups must be run for their numbers to hold.
func WriteAssumptions(w io.Writer, groups []proto.Group, origin proto.Origin, hasCaps bool) {
	condition := "you"
	if hasCaps {
		condition = "you set the cap and"
	}
	jobs := lists.Group(groups, func(g proto.Group) string { return variant.Key(g.Workload) })
	findLoading := func(ofJob []proto.Group) *answer.Loading {
		return esmfold.LoadingOfFormula(proto.Coefficients{Group: proto.Group{Workload: ofJob[0].Workload},
			Origin: origin})
	}
	if !slices.ContainsFunc(jobs, func(ofJob []proto.Group) bool { return findLoading(ofJob) != nil }) {
		jobs = jobs[:min(1, len(jobs))] // the same holds for all
	}
	for _, ofJob := range jobs {
		workload := ofJob[0].Workload
		subject := "These numbers"
		if len(jobs) > 1 {
			subject = "The numbers for " + DescribeWorkload(workload)
		}
		loading := findLoading(ofJob)
		if loading == nil {
			WriteText(w, "", fmt.Sprintf("%s hold if %s run the job as it was measured.", subject, condition))
			continue
		}
		const form = "%s hold if %s run one input per process. They assume %s:"
		fmt.Fprintln(w, prose.Wrap(OneLine(fmt.Sprintf(form, subject, condition, loading.Description)), TextWidth))
		fmt.Fprintln(w, "  "+OneLine(loading.Python))
		for _, chunk := range lists.Distinct(ofJob, func(g proto.Group) int { return g.ChunkSize }) {
			if chunk > 0 {
				fmt.Fprintf(w, "  For chunk size %d, add: %s\n", chunk, esmfold.SetChunkSize(workload.Name, chunk))
			}
		}
	}
}

// DescribeWorkload names a workload with the parameters that its name does not imply.
func DescribeWorkload(w proto.Workload) string {
	return w.String() + Prefixed(" with ", variant.Describe(w))
}

// DescribeTarget names a workload with its GPU and driver.
func DescribeTarget(w proto.Workload, gpu, driver string) string {
	return fmt.Sprintf("%s on %s, driver %s", DescribeWorkload(w), NameOr(gpu), NameOr(driver))
}

// DescribeOtherReserve ends a sentence about a driver that differs from another only in the reserve.
func DescribeOtherReserve(more proto.Bytes) string {
	switch {
	case more > 0:
		return fmt.Sprintf("reserve %s more and use the same caps.", more.InMiB())
	case more < 0:
		return fmt.Sprintf("reserve %s less and use the same caps.", (-more).InMiB())
	}
	return "use the same numbers."
}
