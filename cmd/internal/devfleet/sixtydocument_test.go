//go:build nightly && long

package devfleet

import (
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// otherSeeds begins the part of the document that is written by hand from the tests of coordinator/predict.
const otherSeeds = "\n## Other seeds\n"

// The cost of prediction stands in the table and in a sentence. It depends on the order in which the agents finish,
// which a real fleet does not repeat. TestSixtyCellsInAnyOrder in coordinator/predict fixes the order, and checks the
// range of the total cost exactly.
var (
	costInTable    = regexp.MustCompile(`\| predict \| \d+ \| \d+ \| \d+ \|`)
	costInSentence = regexp.MustCompile(`Prediction took ([\d.]+) % of the GPU-seconds of bisection\. \d+ cells`)
)

// maxShareDifference is how many percentage points a run's cost may differ from the document's.
const maxShareDifference = 1.0

// holdDocument compares the document with the text of this run, or writes it.
func holdDocument(t *testing.T, text string) {
	t.Helper()
	document, err := os.ReadFile(sixtyDocument)
	if err != nil {
		t.Fatal(err)
	}
	generated, _, _ := strings.Cut(string(document), otherSeeds)
	if *rewriteSixty {
		byHand := string(document[len(generated):])
		if err := os.WriteFile(sixtyDocument, []byte(text+byHand), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if withoutCost(generated) != withoutCost(text) {
		t.Errorf("%s differs from this run. To update it: %s", sixtyDocument, rewriteCommand)
	}
	stated := statedShare(t, generated)
	measured := statedShare(t, text)
	if math.Abs(stated-measured) > maxShareDifference {
		t.Errorf("%s says %.1f %%, and this run took %.1f %%. To update it: %s",
			sixtyDocument, stated, measured, rewriteCommand)
	}
}

func withoutCost(text string) string {
	text = costInTable.ReplaceAllString(text, "| predict |")
	return costInSentence.ReplaceAllString(text, "Some cells")
}

// statedShare returns the percentage of bisection's GPU time that the text gives for prediction.
func statedShare(t *testing.T, text string) float64 {
	t.Helper()
	match := costInSentence.FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("no sentence gives the cost of prediction. To update %s: %s", sixtyDocument, rewriteCommand)
	}
	share, err := strconv.ParseFloat(match[1], 64)
	if err != nil {
		t.Fatal(err)
	}
	return share
}
