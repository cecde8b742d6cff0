// Package lint holds the checks of the repository that no linter has: that the
// manual's links, names and quotes are true, that each dependency has a reason,
// and that packages with goroutines look for leaks. It has only tests. The other
// rules for Go code are in .golangci.yml, and those for new lines in .golangci-new.yml.
package lint
