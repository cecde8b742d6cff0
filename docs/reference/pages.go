// Package reference embeds the pages of this folder, which `fleetctl help` prints.
//
// Start reading at Pages.
package reference

import "embed"

// Pages has the Markdown files of this folder.
//
//go:embed *.md
var Pages embed.FS
