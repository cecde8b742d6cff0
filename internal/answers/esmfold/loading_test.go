package esmfold

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

func TestESMFold2NamesItsImplementation(t *testing.T) {
	var asked answer.Asked
	asked.Workload = "esmfold2"
	if got := LoadingOf(asked).Description; !strings.Contains(got, "from transformers") || !strings.Contains(got, "esm package can need more") {
		t.Error(got)
	}
}
