package statustext

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// A list has at most mostNames names, and only one if two would take more than namesLength characters.
	mostNames   = 5
	namesLength = 24
	// longestName is the longest label that DNS allows.
	longestName = 63
)

// ListNames joins the first distinct names and counts the others: "gpu-9, gpu-10 and 3 more".
func ListNames(names []string) string {
	names = slices.Compact(slices.SortedFunc(slices.Values(names), lists.CompareNatural))
	names = lists.Map(names, func(name string) string { return cut(OneLine(name), longestName) })
	shown := min(len(names), mostNames)
	for shown > 1 && Length(strings.Join(names[:shown], ", ")) > namesLength {
		shown--
	}
	return lists.JoinFirst(names, shown)
}

// plainName matches a name that can stand in a command as it is.
var plainName = lazyregexp.New(`^\w[\w.-]{0,47}$`)

// IsPlainName reports whether a name is short, and means nothing to a shell.
func IsPlainName(name string) bool { return plainName().MatchString(name) }

// ListHosts is ListNames for the hosts of some agents. An agent without a host goes by its id.
func ListHosts(agents []proto.AgentInfo) string {
	return ListNames(lists.Map(agents, func(a proto.AgentInfo) string { return cmp.Or(a.Host, string(a.ID)) }))
}
