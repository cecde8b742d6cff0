//go:build long

package joblog

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// TestReadLogIsRead: a text with one refusal reads as Read reads it, alone, at
// either end of a long log and in the middle of one.
func TestReadLogIsRead(t *testing.T) {
	step := "step 12345 loss 0.5 lr 1e-4 it/s 3.25 " + strings.Repeat("and more words ", 20) + "\n"
	filler := strings.Repeat(step, logWindow*5/4/len(step))
	for i, s := range samples(t) {
		want := show(outcome.Read(s.Text))
		texts := map[string]string{"alone": s.Text}
		switch i % 3 { // each place takes its time
		case 0:
			texts["first"] = s.Text + "\n" + filler
		case 1:
			texts["last"] = filler + s.Text
		case 2:
			texts["between"] = filler + s.Text + "\n" + filler
		}
		for name, text := range texts {
			if l := readLog(t, text); show(l.Reading) != want || l.Size != int64(len(text)) || l.Binary() {
				t.Errorf("%s %s: got %s, want %s", s.ID, name, show(l.Reading), want)
			}
		}
	}
}
