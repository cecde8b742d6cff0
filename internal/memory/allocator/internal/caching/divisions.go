package caching

import (
	"errors"
	"fmt"
	"math/bits"
	"strconv"
)

// setDivisions reads one power of two for all sizes, or a list of size:value
// pairs in MiB, of which the first holds for everything below too and ">" for
// everything above the pair before it, or above 1 MiB without one.
func (s *parsed) setDivisions(t *tokens) error {
	if t.peek() != "[" {
		v, err := powerOfTwo(t.next())
		if err != nil {
			return err
		}
		if v == 0 {
			return errors.New("roundup_power2_divisions: 0 is not a power of two; 1 turns the rounding off")
		}
		for i := range s.Divisions {
			s.Divisions[i] = v
		}
		return nil
	}
	t.next()
	last, numbered := 0, false
	for first := true; ; first = false {
		size := t.next()
		if size == "]" && !first {
			return nil
		}
		if t.next() != ":" {
			return fmt.Errorf("roundup_power2_divisions takes a power of two or a list like [256:1,512:2,>:4]")
		}
		v, err := powerOfTwo(t.next())
		if err != nil {
			return err
		}
		if size == ">" {
			from := last + 1
			if s.oldDivisions {
				from = last
			}
			for i := from; i < len(s.Divisions); i++ {
				s.Divisions[i] = v
			}
		} else {
			n, err := strconv.ParseUint(size, 10, 32)
			if err != nil || n == 0 || n&(n-1) != 0 {
				return fmt.Errorf("roundup_power2_divisions: %.80q is not a power of two in MiB", size)
			}
			last = min(bits.Len64(n)-1, len(s.Divisions)-1)
			s.Divisions[last] = v
			for i := 0; !numbered && i < last; i++ {
				s.Divisions[i] = v
			}
			numbered = true
		}
		switch t.next() {
		case ",":
		case "]":
			return nil
		default:
			return fmt.Errorf("roundup_power2_divisions: the list has no closing bracket")
		}
	}
}

// mostDivisions leave nothing to divide: that would take a request of more than 512 GiB.
const mostDivisions = 1 << 30

func powerOfTwo(text string) (int64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) || err == nil && n&(n-1) != 0 {
		return 0, fmt.Errorf("roundup_power2_divisions: %.80q is not a power of two", text)
	}
	if err != nil || n > mostDivisions {
		return 0, fmt.Errorf("roundup_power2_divisions: %.80s is too many: only sizes above 512 bytes times the number are divided; at most %d", text, mostDivisions)
	}
	return int64(n), nil
}
