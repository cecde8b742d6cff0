package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// s3Program is the S3 server that comes with fleetctl.
const s3Program = "oomfleet-s3"

// execS3 replaces this process by the S3 server: the one beside fleetctl, else
// the one on the PATH. It returns only with an error.
func execS3(args, env []string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program's own file: %w", err)
	}
	path, err := exec.LookPath(filepath.Join(filepath.Dir(self), s3Program))
	if err != nil {
		path, err = exec.LookPath(s3Program)
	}
	if err != nil {
		return fmt.Errorf("the S3 server %s is neither beside fleetctl nor on the PATH: the package has it, and `make store` builds it", s3Program)
	}
	return fmt.Errorf("start %s: %w", path, syscall.Exec(path, append([]string{path}, args...), env))
}
