package devfleet

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

// keepJobs takes over the commands and files that the user has added to the configuration of an earlier start. All the
// rest of that file is written anew.
func (f *Fleet) keepJobs() error {
	text, err := config.ReadText(f.ConfigFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the configuration of the last start: %w", err)
	}
	if !bytes.Contains(text, []byte("commands:")) && !bytes.Contains(text, []byte("files:")) {
		return nil
	}

	earlier, err := config.Parse(text)
	if err != nil {
		return fmt.Errorf("%s: %w; correct that file, or delete it if you do not need its commands",
			f.ConfigFile(), err)
	}
	f.conf.Commands = earlier.Commands
	f.conf.Files = earlier.Files
	return nil
}
