package proto

import "strconv"

// UpperLimit is a parameter of which a matrix says that a smaller value never needs more memory, such as the number of
// new tokens.
type UpperLimit struct {
	Name string `json:"name"`
	// Tested are the smaller values of the cells that check this claim, sorted. The matrix lists none of them.
	Tested []int `json:"tested,omitempty"`
}

// ParseUpperLimit reads the value of such a parameter, which is a whole number from 1 in plain digits. Many programs
// take 0 or -1 for "no limit", so those are not smaller than any other value.
func ParseUpperLimit(text string) (value int, isValid bool) {
	value, err := strconv.Atoi(text)
	if err != nil || value < 1 || strconv.Itoa(value) != text {
		return 0, false
	}
	return value, true
}
