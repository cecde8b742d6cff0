package answer

import "github.com/oomfleet/oomfleet/internal/answers/warning"

// InPlaceOfFleet returns a built-in answer as one that stands in for a fleet's, and is therefore not trusted. why
// says so. The document is a Recommendation, or one of the searches that have some.
func InPlaceOfFleet[T any](document T, why warning.Warning) T {
	var marked []*Recommendation
	switch d := any(&document).(type) {
	case *Recommendation:
		marked = append(marked, d)
	case *Largest:
		marked = append(marked, &d.At)
		if d.Next != nil {
			d.Next = new(*d.Next)
			marked = append(marked, d.Next)
		}
	case *Replicas:
		marked = append(marked, &d.At)
	case *SideBySide:
		marked = append(marked, &d.A, &d.B)
	default:
		panic("answer: this document has no recommendation")
	}
	for _, r := range marked {
		*r = r.WithWarnings(warning.List{why})
	}
	return document
}
