package config_test

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

// keysOf are the dotted names of all values below a type.
func keysOf(t reflect.Type, path string) (keys []string) {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return []string{path}
	}
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		keys = append(keys, keysOf(field.Type, strings.Trim(path+"."+name, "."))...)
	}
	return keys
}

// TestEveryKeyIsExplained: the help topic has the keys of the file, and no others.
func TestEveryKeyIsExplained(t *testing.T) {
	topic, err := os.ReadFile("../../../docs/reference/config-file.md")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\S+)` \\|").FindAllStringSubmatch(string(topic), -1) {
		got = append(got, row[1])
	}
	want := keysOf(reflect.TypeFor[config.Fleet](), "")
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("fleetctl help config-file explains\n%v\nthe file has\n%v", got, want)
	}
}

func TestKeysFile(t *testing.T) {
	for _, c := range []struct{ env, file, want string }{
		{"", "me:hush:hush\r\n", "me hush:hush"}, {"env", "me:hush", "env env"}, {"", "hush", ""}, {"", ":hush", ""}, {"", "me:hush\nyou:hush", ""},
	} {
		t.Setenv(config.EnvAccessKey, c.env)
		t.Setenv(config.EnvSecretKey, c.env)
		traces := config.Traces{KeysFile: filepath.Join(t.TempDir(), "keys")}
		if err := os.WriteFile(traces.KeysFile, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		access, key, err := traces.Keys()
		if got := strings.TrimSpace(access + " " + key.Reveal()); got != c.want || (err != nil) != (c.want == "") || err != nil && strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %q, %v", c.file, got, err)
		}
	}
}
