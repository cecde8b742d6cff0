// Package deploy owns the files of this folder that fleetctl carries: the example
// matrices, the notices of the libraries that it is built from, and its version. The
// rest of the folder is for `make dist` to pack.
//
// Start reading at Example.
package deploy

import (
	"embed"
	"strings"
)

//go:embed examples/*.yaml
var examples embed.FS

//go:embed NOTICES.txt
var notices string

// Examples are the names of the example matrices, in order.
func Examples() []string {
	files, _ := examples.ReadDir("examples") // the compiler has seen to it
	var names []string
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".yaml"))
	}
	return names
}

// Example is the text of an example matrix, without what holds only in a checkout.
func Example(name string) (source string, ok bool) {
	text, err := examples.ReadFile("examples/" + name + ".yaml")
	return strings.NewReplacer("# yaml-language-server: $schema=../../matrix/schema.json\n#\n", "", "deploy/examples/", "").Replace(string(text)), err == nil
}

// Notices are the licences and notices of all modules in fleetctl and oomfleet-s3.
func Notices() string { return notices }
