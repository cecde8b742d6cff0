package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
)

func TestMain(m *testing.M) {
	s3servertest.Main()
	m.Run()
}

func TestCheckOfACoordinatorTriesTheAgentsKey(t *testing.T) {
	t.Setenv(config.EnvAccessKey, "")
	t.Setenv(config.EnvSecretKey, "")
	server := s3servertest.Start(t, s3servertest.Options{})
	folder := t.TempDir()
	for file, access := range map[string]string{"right": s3servertest.AccessKey, "mistyped": "typo"} {
		keys := access + ":" + s3servertest.SecretKey
		if err := os.WriteFile(filepath.Join(folder, file), []byte(keys), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		file, want string
		passes     bool
	}{
		{"right", "the agents' key works too", true},
		{"mistyped", "the agents' key fails", false},
		{"absent", "agent_keys_file was not tested", true},
	} {
		traces := config.Traces{
			URL: server.URL(), Bucket: "traces",
			KeysFile: filepath.Join(folder, "right"), AgentKeysFile: filepath.Join(folder, c.file),
		}
		found, err := tryBothKeys(t.Context(), traces, "agent")
		if (err == nil) != c.passes || !strings.Contains(fmt.Sprint(found, err), c.want) {
			t.Errorf("%s: got %q and %v, want %q", c.file, found, err, c.want)
		}
	}
}
