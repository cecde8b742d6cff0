package jobwatch

import (
	"path/filepath"
	"strings"
)

// Condense returns the journal of a warm interpreter's imports, as that of each fork begins with it. Of the thousands
// of files that they have found in installed packages, it keeps one for each package, which gives the same parts.
// Stamps show whether the others change. outside is as for RenamePaths, and the result is not renamed.
func (r *Reader) Condense(run Run, outside func(string) string) (string, error) {
	text, err := run.Journal.Read()
	if err != nil {
		return "", err
	}
	renamed := outside(text)
	c := r.newCollector(run, renamed)
	entries := strings.SplitAfter(text, "\x00")
	hasFile := map[string]bool{}
	var kept strings.Builder
	for i, entry := range strings.Split(renamed, "\x00") {
		if !c.addsNothing(entry, hasFile) {
			kept.WriteString(entries[i])
		}
	}
	return kept.String(), nil
}

// addsNothing reports whether an entry only says that an installed file or folder was there. So does a look at a file
// that the imports have then changed, since that change would pass for the work of every fork. hasFile has the packages
// that an earlier entry stands for.
func (c *collector) addsNothing(entry string, hasFile map[string]bool) bool {
	if len(entry) < 2 || entry[1] != '/' {
		return false
	}
	switch path := filepath.Clean(entry[1:]); entry[0] {
	case 'r', 'x':
		origin := c.findOrigin(path)
		if !origin.isInstalled() || c.noted.files[path].wrote {
			return false
		}
		owners := origin.site + "/" + strings.Join(origin.owners, "/")
		isRepeat := hasFile[owners]
		hasFile[owners] = true
		return isRepeat
	case 'd':
		return c.findOrigin(path + "/").isInstalled()
	case testedPath, gotContents, listedFolder, clearedPath:
		l := parseLook(entry[0], path)
		wasInstalled := l.changed != 0 && c.findOrigin(l.path).isInstalled()
		return wasInstalled || c.noted.files[l.path].wrote
	}
	return false
}
