package runtable

import "fmt"

// A table that varies only the batch has no column of lengths, and Options.SeqLen gives its one length.

// findMissingSize says what is missing for the runs to have a length, or nothing.
func (h header) findMissingSize() []string {
	const missing = "a column of lengths is missing (seq_len)"
	_, hasLength := h.of(seqLen)
	_, hasBatch := h.of(batch)
	switch {
	case hasLength, hasBatch && h.named.seqLen > 0:
		return nil
	case h.named.seqLen > 0:
		return []string{"a column of batch sizes is missing (batch), and --seq-len gives all runs one length"}
	case hasBatch:
		return []string{missing, "if all runs have the same length, give it with --seq-len N (1 if the job has none)"}
	}
	return []string{missing}
}

// checkOneLength refuses one length for all runs in a table that gives each its own.
func (h header) checkOneLength() error {
	if c, ok := h.of(seqLen); ok && h.named.seqLen > 0 {
		return fmt.Errorf("the column %s has the lengths, so leave out --seq-len", shown(c.name))
	}
	return nil
}
