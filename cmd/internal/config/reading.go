package config

import (
	"errors"
	"io"
	"regexp"
	"strings"
)

// readable says what is wrong with a text in words of the file, where the YAML
// package has those of this program's types.
func readable(err error) error {
	if errors.Is(err, io.EOF) {
		return errors.New("the file is empty; fleetctl config init writes one")
	}
	text := err.Error()
	for _, w := range []struct{ found, said string }{
		{`^yaml: (construct errors: )?`, ``},
		{`found character that cannot start any token`, `invalid character, such as a tab: YAML indents with spaces`},
		{`field (\S+) not found in type config\.\w+`, `unknown key "$1"`},
		{`cannot construct !!seq into (\S+)`, `a list is not valid here, $1`},
		{`cannot construct !!map into (\S+)`, `a mapping is not valid here, $1`},
		{"cannot construct !!\\w+ `([^`]*)` into (\\S+)", `"$1" is not valid here, $2`},
		{`, time\.Duration\b`, `; expected a duration, like 30s or 5m`},
		{`, bool\b`, `; expected true or false`},
		{`, \[\]\S+?(;|$)`, `; expected a list$1`},
		{`, (string|int)\b`, `; expected a single value`},
		{`, (map\[string\])?config\.\w+`, `; expected keys with values`},
	} {
		text = regexp.MustCompile(w.found).ReplaceAllString(text, w.said)
	}
	return errors.New(strings.ReplaceAll(text, "; line ", "\nline "))
}
