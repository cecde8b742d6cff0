// Package validate collects what is wrong with a configuration, so that its user hears of all problems at once.
//
// Start reading at Problems.
package validate

import "fmt"

// Problems is a list for errors.Join, and may hold nil.
type Problems []error

// Add adds a problem, formatted as by fmt.Errorf.
func (p *Problems) Add(format string, args ...any) { *p = append(*p, fmt.Errorf(format, args...)) }

// AddIf adds a problem if something is wrong. The arguments are evaluated in either case.
func (p *Problems) AddIf(wrong bool, format string, args ...any) {
	if wrong {
		p.Add(format, args...)
	}
}
