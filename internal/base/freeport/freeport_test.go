package freeport

import "testing"

// A thousand independent draws would almost surely repeat a port.
func TestNoPortIsGivenOutTwice(t *testing.T) {
	given := map[string]bool{}
	for range 1000 {
		address, err := Address()
		if err != nil {
			t.Fatal(err)
		}
		if given[address] {
			t.Fatalf("%s was given out twice", address)
		}
		given[address] = true
	}
}
