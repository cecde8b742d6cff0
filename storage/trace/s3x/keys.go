package s3x

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
)

// Sources of keys for Config.KeysFrom.
const (
	// KeysFromAWS is where AWS's own tools look without asking anybody: the
	// variables $AWS_ACCESS_KEY_ID, $AWS_SECRET_ACCESS_KEY and $AWS_SESSION_TOKEN,
	// then the profile $AWS_PROFILE of ~/.aws/credentials and ~/.aws/config, unless it assumes a role.
	KeysFromAWS = "aws"
	// KeysFromRole is KeysFromAWS, then the role of this machine, container or pod.
	// It asks an address of AWS, or Config.RoleURL.
	KeysFromRole = "role"
)

// roleLimit bounds one request for a role's keys: where there is no role, nobody
// listens at the address.
const roleLimit = 10 * time.Second

// keys are what signs the requests. Temporary ones are asked for again before they end.
func (c Config) keys() *credentials.Credentials {
	if c.KeysFrom == "" {
		return credentials.NewStaticV4(c.AccessKey, c.SecretKey, "")
	}
	s := &sources{all: []source{{"the AWS variables", &credentials.EnvAWS{}}, {"the AWS files", &credentials.FileAWSCredentials{}}}}
	if c.KeysFrom == KeysFromRole {
		s.all = append(s.all, source{"the role", &credentials.IAM{Endpoint: c.RoleURL, Client: &http.Client{Timeout: roleLimit}}})
	}
	return credentials.New(s)
}

// source is one place that may have keys.
type source struct {
	name string
	credentials.Provider
}

// sources are asked in turn until one has keys. The client's own chain goes on
// without any where none has, and forgets why.
type sources struct {
	all  []source
	last credentials.Provider // the one that had them
}

// ErrNoKeys is returned where no source has keys.
var ErrNoKeys = failure.Mark(errors.New("there are no keys for the trace store"), proto.FailureKey)

// errNone is a source's answer that has none.
var errNone = errors.New("not found")

// RetrieveWithCredContext implements credentials.Provider.
func (s *sources) RetrieveWithCredContext(with *credentials.CredContext) (credentials.Value, error) {
	var why []string
	for _, from := range s.all {
		if _, ok := from.Provider.(*credentials.FileAWSCredentials); ok {
			if err := refuseAssumedRole(); err != nil {
				return credentials.Value{}, err
			}
		}
		found, err := from.RetrieveWithCredContext(with)
		if err == nil && (found.AccessKeyID == "" || found.SecretAccessKey == "") {
			err = errNone
		}
		if err == nil {
			s.last = from
			return found, nil
		}
		why = append(why, from.name+": "+strings.ReplaceAll(err.Error(), "\n", ", "))
	}
	return credentials.Value{}, fmt.Errorf("%w (%s)", ErrNoKeys, strings.Join(why, "; "))
}

// Retrieve implements credentials.Provider.
func (s *sources) Retrieve() (credentials.Value, error) { return s.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider.
func (s *sources) IsExpired() bool { return s.last == nil || s.last.IsExpired() }

// who names the keys without showing them.
func (c Config) who() string {
	if c.KeysFrom != "" {
		return "from " + c.KeysFrom
	}
	return c.AccessKey
}
