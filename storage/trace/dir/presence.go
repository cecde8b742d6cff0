package dir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/oomfleet/oomfleet/storage/trace"
)

// Open is New for a store that must exist. It makes none, and fails with trace.ErrNoFolder instead.
func Open(root string) (*Driver, error) {
	d, err := NewUnprepared(root)
	if err == nil {
		err = d.checkPresent()
	}
	if err != nil {
		return nil, err
	}
	return New(root)
}

// checkPresent fails unless the root holds a store. A network folder that is not mounted is missing or empty, and a
// copy of a store may lack the hidden folder.
func (d *Driver) checkPresent() error {
	for _, name := range []string{tempDir, "traces", "programs", "fleets"} {
		_, err := os.Stat(d.path(name))
		if err == nil {
			return nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return classify(err)
		}
	}
	return fmt.Errorf("%w: the folder %s %w", trace.ErrRefused, d.root, trace.ErrNoFolder)
}

// explain is classify for an error of one object or subfolder, which is missing only if the store is there.
func (d *Driver) explain(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		if absent := d.checkPresent(); absent != nil {
			return absent
		}
	}
	return classify(err)
}
