package commandline

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// trainingLength matches the names that scripts give to how long they train. A bare "steps" may count tokens too.
var trainingLength = lazyregexp.New(
	`^(--?|([\w-]+\.)+)?((max|num|n|total)-)?(train(ing)?-)?epochs?$|` +
		`^(--?|([\w-]+\.)+)?(max-|((max|num|n|total)-)?train(ing)?-)(steps|iters|iterations)$`)

// WithoutTrainingLength returns the call without the arguments that say for how many steps or epochs it trains, such
// as --max_steps 5 or trainer.max_epochs=3.
func (c Call) WithoutTrainingLength() Call {
	var kept []string
	for rest := c.arguments; len(rest) > 0; rest = rest[1:] {
		name, _, hasValue := strings.Cut(rest[0], "=")
		switch {
		case !trainingLength().MatchString(spellFlag(name)):
			kept = append(kept, rest[0])
		case hasValue:
		case isFlag(name) && len(rest) > 1 && !isFlag(rest[1]):
			rest = rest[1:]
		default:
			kept = append(kept, rest[0])
		}
	}
	c.arguments = kept
	return c
}
