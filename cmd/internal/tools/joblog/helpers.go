package joblog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// maxSign is how much of a line is looked at.
const maxSign = 400

func hasAny(text string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}

// sum adds sizes; nil if one of them is not known.
func sum(a, b *proto.Bytes) *proto.Bytes {
	if a == nil || b == nil {
		return nil
	}
	return new(*a + *b)
}

// orZero is the size, or 0 where it is not known.
func orZero(size *proto.Bytes) proto.Bytes { return *cmp.Or(size, new(proto.Bytes)) }
