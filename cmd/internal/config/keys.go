package config

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// ForAgent returns the settings with which an agent opens the store.
func (t Traces) ForAgent() Traces {
	t.KeysFile = cmp.Or(t.AgentKeysFile, t.KeysFile)
	return t
}

// Keys are the fleet's own keys for the S3 service: those of the environment, else
// those of KeysFile. Both are empty where neither has any.
func (t Traces) Keys() (access string, key secret.Text, err error) {
	access, key = os.Getenv(EnvAccessKey), secret.Of(os.Getenv(EnvSecretKey))
	if (access == "") != key.Empty() {
		return "", secret.Text{}, fmt.Errorf("incomplete S3 keys: $%s and $%s must be set together", EnvAccessKey, EnvSecretKey)
	}
	if access != "" || t.KeysFile == "" {
		return access, key, nil
	}
	setting := "traces.keys_file"
	if t.KeysFile == t.AgentKeysFile {
		setting = "traces.agent_keys_file"
	}
	line, err := secret.ReadFile(t.KeysFile)
	if err != nil {
		return "", secret.Text{}, fmt.Errorf("%s: %w", setting, err)
	}
	if access, key, err = ParseKeys(t.KeysFile, line.Reveal()); err != nil {
		err = fmt.Errorf("%s: %w", setting, err)
	}
	return access, key, err
}

// ParseKeys reads the text of a keys file. The error names the file, and nothing in it.
func ParseKeys(file, text string) (access string, key secret.Text, err error) {
	access, rest, _ := strings.Cut(strings.TrimSpace(text), ":")
	if access == "" || rest == "" || strings.ContainsAny(access+rest, "\r\n") {
		return "", secret.Text{}, fmt.Errorf("%s must hold one line, ACCESS_KEY:SECRET_KEY", file)
	}
	return access, secret.Of(rest), nil
}
