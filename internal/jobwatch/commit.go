package jobwatch

import (
	"encoding/json"
	"path/filepath"
	"strings"
)

// commitOf returns "@" and the commit of a development version that was installed from a repository, or "".
// Such a version keeps its number from one commit to the next.
func commitOf(folder, entry string) string {
	if !strings.Contains(entry, ".dev") {
		return ""
	}
	var origin struct {
		Repository struct {
			Commit string `json:"commit_id"`
		} `json:"vcs_info"`
	}
	text, err := readAtMost(filepath.Join(folder, entry, "direct_url.json"), maxSettingsBytes)
	if err != nil || json.Unmarshal(text, &origin) != nil || origin.Repository.Commit == "" {
		return ""
	}
	const shortCommit = 10
	return "@" + origin.Repository.Commit[:min(shortCommit, len(origin.Repository.Commit))]
}
