// Package lazyregexp has regular expressions that are compiled when they are first used.
// A fleet starts fleetctl for every run, and most runs use none of them.
package lazyregexp

import (
	"regexp"
	"sync"
	"testing"
)

// Regexp returns the compiled expression. It is safe for concurrent use.
type Regexp func() *regexp.Regexp

// New is regexp.MustCompile for a package's variables. In a test binary it compiles
// at once, so that a bad pattern fails every test.
func New(pattern string) Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
	if testing.Testing() {
		compiled()
	}
	return compiled
}
