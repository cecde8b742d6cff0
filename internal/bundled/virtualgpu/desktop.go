package virtualgpu

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// Tests imitate a workstation with these files in Options.Folder, which they may replace at any moment.
const (
	// DesktopFile holds the MiB that a desktop takes of each card, as a decimal number.
	DesktopFile = "desktop"
	// WSLFile, if it exists, makes the driver behave as under WSL2: it tells no process's size, and a full card
	// refuses nothing.
	WSLFile = "wsl"
)

// Desktop returns what the imitated desktop holds now.
func (g *GPU) Desktop() proto.Bytes {
	text, _ := os.ReadFile(filepath.Join(g.options.Folder, DesktopFile)) // without the file there is no desktop
	mib, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return proto.Bytes(mib) * proto.MiB
}

// ImitatesWSL reports whether there is a WSLFile.
func (g *GPU) ImitatesWSL() bool {
	_, err := os.Stat(filepath.Join(g.options.Folder, WSLFile))
	return err == nil
}
