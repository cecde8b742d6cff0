//go:build !unix

package secret

import "io/fs"

func ownedByRoot(fs.FileInfo) bool { return false }
