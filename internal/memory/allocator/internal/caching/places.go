package caching

// Places are the first segments of a real run. A built program gets their addresses as long as it asks the driver
// for the same sizes.
type Places []recorded

// PlacesOf returns the segments with which a run of another size begins too: all of
// them, where none was given back, or nothing for ranges. Loading is the same for
// every size, and the driver puts the same requests into the same places.
func PlacesOf(p *Program) Places {
	if p.ranges {
		return nil
	}
	for i, s := range p.segments {
		if s.given > 0 {
			return p.segments[:i]
		}
	}
	return p.segments
}

// NewPlaces returns the places of segments that are given by address and size.
// It fails with ErrTooMuchWork if they follow no driver's pattern.
func NewPlaces(segments [][2]uint64) (Places, error) {
	var places Places
	for _, s := range segments {
		places = append(places, recorded{span: span{s[0], int64(s[1])}})
	}
	return places, noteHidden(places, hiddenWork)
}

// NoteReuse marks the places that overlap an earlier one, so that a replay checks whether they are still free.
func (p Places) NoteReuse() { noteAgain(p) }

// Segments returns the address and size of each place.
func (p Places) Segments() (segments [][2]uint64) {
	for _, s := range p {
		segments = append(segments, [2]uint64{s.addr, uint64(s.size)})
	}
	return segments
}
