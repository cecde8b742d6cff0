package provision

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

// The names under which every machine gets its copy of the operator's files.
const (
	queueCAFile    = "queue-ca.pem"
	queueCredsFile = "queue.creds"
	tracesCAFile   = "traces-ca.pem"
	s3KeysFile     = "s3.keys"
	// agentKeysFile has a name of its own, since one machine may get both folders.
	agentKeysFile = "agent-s3.keys"
)

// Services says how to log in to the operator's own NATS and S3. Its files are copied for each machine.
type Services struct {
	QueueCA, QueueCreds string
	// QueueNoLogin is for a NATS server that has no users.
	QueueNoLogin bool
	Replicas     int

	TracesCA, TracesKeys, Region string
	// Checksum is traces.checksum.
	Checksum string
	// AgentKeys takes the place of TracesKeys on the GPU nodes.
	AgentKeys string
	// Role uses the AWS role of each machine in place of keys.
	Role bool
}

// UsesNKeys reports whether each machine gets a new NATS user.
func (s Services) UsesNKeys() bool { return s.QueueCreds == "" && !s.QueueNoLogin }

// checkServices refuses the settings for a service that the plan does not name.
func (p Plan) checkServices() error {
	hasS3Settings := p.TracesCA+p.TracesKeys+p.Region+p.Checksum != "" || p.Role
	switch {
	case p.Queue == "" && (p.QueueCA != "" || !p.UsesNKeys() || p.Replicas > 1):
		return errors.New("the --queue-... flags are for your own NATS servers: name them with --queue")
	case p.QueueCreds != "" && p.QueueNoLogin:
		return errors.New("give --queue-creds-file or --queue-no-login, not both")
	case (p.Traces == "" || filepath.IsAbs(p.Traces)) && hasS3Settings:
		return errors.New("the --traces-... flags are for your own S3 service: give its URL with --traces")
	case p.AgentKeys != "" && p.TracesKeys == "":
		return errors.New("--traces-agent-keys-file needs the coordinators' keys too: give --traces-keys-file")
	case p.AgentKeys != "" && p.local():
		return errors.New("--traces-agent-keys-file is for the folder of the GPU nodes, which only --hosts writes")
	}
	return nil
}

// readFiles checks the operator's files, and returns their text by the name of each copy.
func (s Services) readFiles() (map[string]string, error) {
	texts := map[string]string{}
	for _, f := range []struct{ flag, path, name string }{
		{"--queue-ca-file", s.QueueCA, queueCAFile}, {"--queue-creds-file", s.QueueCreds, queueCredsFile},
		{"--traces-ca-file", s.TracesCA, tracesCAFile}, {"--traces-keys-file", s.TracesKeys, s3KeysFile},
		{"--traces-agent-keys-file", s.AgentKeys, agentKeysFile},
	} {
		if f.path == "" {
			continue
		}
		text, err := plaintext.ReadFile(f.path)
		switch {
		case err != nil:
		case f.name == s3KeysFile || f.name == agentKeysFile:
			_, _, err = config.ParseKeys(f.path, text)
			err = cmp.Or(plaintext.CheckLetters(text), err)
		case filepath.Ext(f.name) == ".pem" && !x509.NewCertPool().AppendCertsFromPEM([]byte(text)):
			err = fmt.Errorf("%s holds no PEM certificate", f.path)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.flag, err)
		}
		texts[f.name] = text
	}
	return texts, checkKeysDiffer(texts[s3KeysFile], texts[agentKeysFile])
}

// checkKeysDiffer refuses agents' keys that are the coordinators' own, given the texts of both files.
func checkKeysDiffer(coordinators, agents string) error {
	strong, _, _ := config.ParseKeys("", coordinators) // empty for a file that was not given
	weak, _, _ := config.ParseKeys("", agents)
	if weak == "" || weak != strong {
		return nil
	}
	return errors.New("--traces-agent-keys-file has the same access key as --traces-keys-file, so jobs on the GPU " +
		"nodes could delete traces: give the agents a weaker key, or leave that flag out to accept this")
}
