package s3x

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ErrAssumedRole is returned for an AWS profile that assumes a role.
var ErrAssumedRole = errors.New("has role_arn, which is not supported")

// refuseAssumedRole fails if the current AWS profile has role_arn. The client ignores that
// setting, so it would sign as somebody else: with the profile's own keys, or the machine's role.
func refuseAssumedRole() error {
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	home, _ := os.UserHomeDir() // without one, only the variables name files
	for variable, name := range map[string]string{"AWS_CONFIG_FILE": "config", "AWS_SHARED_CREDENTIALS_FILE": "credentials"} {
		text, _ := os.ReadFile(cmp.Or(os.Getenv(variable), filepath.Join("/", home, ".aws", name))) // the client reports unreadable files
		if hasRoleARN(string(text), profile) {
			return fmt.Errorf("the AWS profile %q %w: use a profile that gets the role's keys from credential_process (fleetctl help services)", profile, ErrAssumedRole)
		}
	}
	return nil
}

func hasRoleARN(file, profile string) bool {
	inProfile := false
	for line := range strings.Lines(file) {
		line = strings.TrimSpace(line)
		if section, ok := strings.CutPrefix(line, "["); ok {
			section, _, _ = strings.Cut(section, "]")
			inProfile = strings.Trim(strings.TrimPrefix(section, "profile "), ` "`) == profile
		}
		if key, _, _ := strings.Cut(line, "="); inProfile && strings.TrimSpace(key) == "role_arn" {
			return true
		}
	}
	return false
}
