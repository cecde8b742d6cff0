package web

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// errMistyped is returned for a mistake in an address, where the view has no form in which to show it.
var errMistyped = errors.New("this address is mistyped")

// typed is a number of a question, as its box shows it. A text that is no such number never stands for another one:
// it gets no answer.
type typed struct {
	Text string
	Most int
	// Mistake says what is wrong with the text, and is empty for a good one.
	Mistake string
}

// numberField is a box for a whole number. If its range begins with 0, it may stay empty.
type numberField struct {
	key, title string
	allowed    proto.Range
}

func lengthField() numberField {
	return numberField{"seq_len", "The length", proto.Range{1, answer.MaxSeqLen}}
}

func batchField() numberField {
	return numberField{"batch", "The batch", proto.Range{1, answer.MaxBatch}}
}

// read returns the number in an address. It returns the usual one if the address has none, and with a mistake.
func (f numberField) read(q url.Values, usual int) (int, typed) {
	t := typed{Text: strings.TrimSpace(q.Get(f.key)), Most: f.allowed[1]}
	if t.Text == "" && f.allowed[0] == 0 {
		return 0, t
	}
	if !q.Has(f.key) {
		t.Text = strconv.Itoa(usual)
		return usual, t
	}
	n, err := strconv.Atoi(t.Text)
	if err != nil || n < f.allowed[0] || n > f.allowed[1] {
		t.Mistake = fmt.Sprintf("%s must be a whole number from %d to %d.", f.title, f.allowed[0], f.allowed[1])
		return usual, t
	}
	t.Text = strconv.Itoa(n) // a box for numbers would show "+200" as empty
	return n, t
}

// require is read for a number without a box.
func (f numberField) require(q url.Values, usual int) (int, error) {
	n, t := f.read(q, usual)
	if t.Mistake != "" {
		return 0, fmt.Errorf("%w: %s", errMistyped, t.Mistake)
	}
	return n, nil
}
