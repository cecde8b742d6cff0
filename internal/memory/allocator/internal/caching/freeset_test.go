package caching

import "testing"

func TestBinsAreEightToAnOctave(t *testing.T) {
	bin := 0
	for size, width := int64(0), int64(minBlock); size < 1<<60; size, bin = size+width, min(bin+1, binCount-1) {
		if size == 16*width {
			width *= 2
		}
		if first, last := binOf(size), binOf(size+width-1); int(first) != bin || int(last) != bin {
			t.Fatalf("%d bytes and the next %d are in bins %d to %d, want %d of %d", size, width-1, first, last, bin, binCount)
		}
	}
}
