package outcome

// gramFilter is a Bloom filter of the four-byte sequences in a text. A log is searched for
// hundreds of phrases, and the filter rules out most of them without a pass over the text.
type gramFilter [1 << gramHashBits / 64]uint64

const (
	gramLength   = 4
	gramHashBits = 18
	// minFilteredText is the size from which building the filter costs less than it saves.
	minFilteredText = 4 << 10
)

// newGramFilter returns nil for a short text.
func newGramFilter(text string) *gramFilter {
	if len(text) < minFilteredText {
		return nil
	}
	filter := new(gramFilter)
	var gram uint32
	for i := range len(text) {
		gram = gram<<8 | uint32(text[i])
		hash := hashGram(gram)
		filter[hash/64] |= 1 << (hash % 64)
	}
	return filter
}

// mayContain is false only if the text does not contain the phrase. A nil filter rules out nothing.
func (f *gramFilter) mayContain(phrase string) bool {
	if f == nil {
		return true
	}
	var gram uint32
	for i := range len(phrase) {
		gram = gram<<8 | uint32(phrase[i])
		hash := hashGram(gram)
		if i >= gramLength-1 && f[hash/64]&(1<<(hash%64)) == 0 {
			return false
		}
	}
	return true
}

// hashGram is Knuth's multiplicative hash.
func hashGram(gram uint32) uint32 { return gram * 2654435761 >> (32 - gramHashBits) }
