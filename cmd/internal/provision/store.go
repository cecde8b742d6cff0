package provision

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// storeProgram is the S3 server that comes with fleetctl.
const storeProgram = "oomfleet-s3"

// FindStore returns the path of the S3 server: the one beside this program, else the one on the PATH.
func FindStore() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the fleetctl executable: %w", err)
	}
	path, err := exec.LookPath(filepath.Join(filepath.Dir(self), storeProgram))
	if err != nil {
		path, err = exec.LookPath(storeProgram)
	}
	if err != nil {
		return "", fmt.Errorf("the S3 server %s is neither beside fleetctl nor on the PATH: "+
			"install the oomfleet package, or build it with `make store`", storeProgram)
	}
	return path, nil
}
