package sizing

// Steps of different sizes leave holes that later ones cannot use, so a whole run loses more to fragmentation than the
// steps that were recorded, even if those had the full size. On the virtual GPU, epochs of transformers with dynamic
// padding needed up to 27 % more of what exceeds their weights, and up to 4 % with expandable segments.
const (
	unevenStepsShare           = 1.0 / 3
	unevenStepsShareExpandable = 1.0 / 10
)

// UnevenStepsReason is what an answer says of that margin, which counts as one for InputOrders.
const UnevenStepsReason = "a whole run with steps of different sizes loses more to fragmentation"

// ShareForUnevenSteps returns the margin of a job whose steps differ in size, as a share of its cap without its
// weights.
func ShareForUnevenSteps(hasExpandableSegments bool) float64 {
	if hasExpandableSegments {
		return unevenStepsShareExpandable
	}
	return unevenStepsShare
}
