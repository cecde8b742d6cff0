package commandline

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// MaxValueBytes leaves room for a model on Hugging Face, whose owner and name have up to 96 characters each.
const MaxValueBytes = 200

var (
	// relativePath is one word or several with slashes between them. None begins with a dot, so none goes up.
	relativePath = lazyregexp.New(`^[A-Za-z0-9][\w.-]*(?:/[A-Za-z0-9][\w.-]*)*$`)
	number       = lazyregexp.New(`^-?(?:\d+(?:\.\d+)?|\.\d+)(?:[eE][-+]?\d+)?$`)
)

// CheckValue says why a matrix cannot give a value to a command. A command may hand the value to a shell, so it can
// be neither an option, more than one word, nor a path that leaves its folder.
func CheckValue(value string) error {
	if len(value) <= MaxValueBytes && (relativePath().MatchString(value) || number().MatchString(value)) {
		return nil
	}
	return fmt.Errorf("%.80q cannot be given to a command: a value is a number, or up to %d letters, digits, dots, "+
		"-, _ and /, with a letter or digit at the start and after each /", value, MaxValueBytes)
}

// ParseBoolean reads true or false in the spellings of YAML, which include Python's.
func ParseBoolean(text string) (value, isBoolean bool) {
	switch text {
	case "true", "True", "TRUE":
		return true, true
	case "false", "False", "FALSE":
		return false, true
	}
	return false, false
}
