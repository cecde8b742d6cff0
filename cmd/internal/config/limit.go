package config

import (
	"fmt"
	"io"
	"os"
)

// maxFile is more than any configuration has.
const maxFile = 4 << 20

// ReadText reads a file, and stops early in a large one that was named by mistake.
func ReadText(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxFile+1))
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s has more than %d MiB", path, maxFile>>20)
	}
	return text, err
}
