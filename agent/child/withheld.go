package child

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

var (
	secretName = lazyregexp.New(`(?i)TOKEN($|_)|SECRET|PASSW|CREDENTIAL|KEY($|_)|` +
		`(^|_)(PASS|PWD|AUTH|DSN|PAT|COOKIE)($|_)`)
	// secretValue is an address with a password, or a long word such as a key.
	secretValue = lazyregexp.New(`://[^/\s]*@|[A-Za-z0-9]{24}`)
)

// findWithheld returns the agent's variables that a cell's run does not get. An empty one is as good as none.
func (c Config) findWithheld(cell proto.Cell) map[string]proto.WithheldVariable {
	_, isCommand := cell.Workload.Command()
	withheld := map[string]proto.WithheldVariable{}
	for _, entry := range c.Environ {
		name, value, _ := strings.Cut(entry, "=")
		_, isOfCell := cell.Env[name]
		isPassed := isOfCell || c.variable(name) != ""
		if isPassed || value == "" {
			continue
		}
		isSecret := secretName().MatchString(name) || secretValue().MatchString(value)
		isReserved := refuseEnv(map[string]string{name: value}, isCommand) != ""
		withheld[name] = proto.WithheldVariable{Name: name, Private: isSecret || isReserved}
	}
	return withheld
}
