package cli

import (
	"embed"
	"strings"

	"github.com/spf13/cobra"
)

//go:embed help/*.txt
var helpFiles embed.FS

// helpTopics are what `fleetctl help TOPIC` prints: reference that belongs to no
// single command. Each is a file in help/, whose first line is its title.
func helpTopics() (topics []*cobra.Command) {
	files, _ := helpFiles.ReadDir("help") // embedded, so reading cannot fail
	for _, file := range files {
		text, _ := helpFiles.ReadFile("help/" + file.Name())
		title, _, _ := strings.Cut(string(text), "\n")
		topics = append(topics, &cobra.Command{Use: strings.TrimSuffix(file.Name(), ".txt"), Short: title, Long: string(text)})
	}
	return topics
}
