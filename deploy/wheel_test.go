package deploy_test

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The nightly run installs the real wheel and runs a sweep with it (.ci/wheel).
func TestWheelHasProgramsClientAndChecksums(t *testing.T) {
	dir := t.TempDir()
	programs := []string{"fleetctl", "oomfleet-s3"}
	for _, name := range programs {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "python3", "package/wheel.py", dir, dir, "1.2.0~rc1", "arm64").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wheel, err := zip.OpenReader(filepath.Join(dir, "oomfleet-1.2.0rc1-py3-none-manylinux2014_aarch64.manylinux_2_17_aarch64.whl"))
	if err != nil {
		t.Fatal(err)
	}
	defer wheel.Close()
	for _, name := range programs {
		if info, err := fs.Stat(wheel, "oomfleet-1.2.0rc1.data/scripts/"+name); err != nil || info.Mode() != 0o755 {
			t.Errorf("%s is not an executable script: %v, %v", name, info, err)
		}
	}
	const recordFile = "oomfleet-1.2.0rc1.dist-info/RECORD"
	record, err := fs.ReadFile(wheel, recordFile)
	if err != nil || !strings.HasPrefix(string(record), "oomfleet.py,") {
		t.Fatalf("the client is not recorded: %s, %v", record, err)
	}
	for _, file := range wheel.File {
		data, err := fs.ReadFile(wheel, file.Name)
		sum := sha256.Sum256(data)
		line := fmt.Sprintf("%s,sha256=%s,%d\n", file.Name, base64.RawURLEncoding.EncodeToString(sum[:]), len(data))
		if err != nil || file.Name != recordFile && !strings.Contains(string(record), line) {
			t.Errorf("RECORD lacks %q (%v)", line, err)
		}
	}
}
