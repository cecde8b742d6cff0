package deploy

import (
	"regexp"
	"runtime/debug"
)

// Version is the version of this source tree. It heads CHANGELOG.md and stands in
// python/pyproject.toml and kubernetes/kustomization.yaml; tests keep them equal.
const Version = "0.16.0"

// Commit returns the commit that the running program was built from, or "" if Go did not record it.
func Commit() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	// Without a tag, Go makes up a module version that ends in the commit: v0.0.0-20260102030405-0123456789ab.
	return regexp.MustCompile(`\b[0-9a-f]{12}(\+dirty)?$`).FindString(info.Main.Version)
}
