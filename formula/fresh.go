package formula

import (
	"fmt"
	"net/http"
	"strconv"
)

// freshSeconds is how long a coordinator may go without word from a leader before its answers count as old.
const freshSeconds = 5

// stamp says how fresh an answer is.
type stamp struct {
	AppliedIndex uint64  `json:"applied_index"`
	AgeSeconds   float64 `json:"age_seconds"`
}

// readStamp takes it from the headers, which a refusal has too.
func readStamp(header http.Header) stamp {
	index, _ := strconv.ParseUint(header.Get("Oomfleet-Applied-Index"), 10, 64)
	age, _ := strconv.ParseFloat(header.Get("Oomfleet-Age-Seconds"), 64)
	return stamp{index, age}
}

func (s stamp) isOld() bool { return s.AgeSeconds > freshSeconds }

// isFresherThan reports whether an answer knows of more changes than another, or of the same until later.
func (s stamp) isFresherThan(other stamp) bool {
	if s.AppliedIndex != other.AppliedIndex {
		return s.AppliedIndex > other.AppliedIndex
	}
	return s.AgeSeconds < other.AgeSeconds
}

func (s stamp) describeAge() string {
	return fmt.Sprintf("this answer may be %.0f seconds old, because its coordinator has not heard from a leader",
		s.AgeSeconds)
}
