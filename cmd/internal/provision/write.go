package provision

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// Validity is how long the machines' certificates are good for; their authority
// lasts ten times as long.
const Validity = 365 * 24 * time.Hour

// shared is what the machines of one fleet have in common.
type shared struct {
	authority  *certs.Authority
	ca, tokens string
	// files are the texts of those for NATS and S3, by name.
	files map[string]string
	// storeHost is the machine that runs the bundled store, which needs both S3 keys. It is empty if there is none.
	storeHost string
}

// filesFor returns the files for NATS and S3 that one machine gets.
func (s shared) filesFor(m Machine) map[string]string {
	files := maps.Clone(s.files)
	_, hasAgentKeys := files[agentKeysFile]
	switch {
	case m.Host == "" && hasAgentKeys:
		delete(files, s3KeysFile)
	case m.Host != s.storeHost:
		delete(files, agentKeysFile)
	}
	return files
}

// Write draws the keys and fills Dir. Only its owner can read the secrets.
func (p Plan) Write() error {
	if err := p.Validate(); err != nil {
		return err
	}
	if there, _ := os.ReadDir(p.Dir); len(there) > 0 { // a folder that cannot be read fails below
		return fmt.Errorf("%s is not empty, and keys are never replaced: name a new folder", p.Dir)
	}
	files, err := p.readFiles()
	if err != nil {
		return err
	}
	if p.Traces == "" {
		files[s3KeysFile] = "oomfleet:" + rand.Text() + "\n"
	}
	common, err := p.writeAdmin()
	if err != nil {
		return err
	}
	common.files = files
	if p.Traces == "" && !p.local() {
		files[agentKeysFile] = "oomfleet-agent:" + rand.Text() + "\n"
		common.storeHost = p.Hosts[0]
	}
	var users []natsq.User
	machines := p.Machines()
	for _, m := range machines {
		user, err := p.writeMachine(m, common)
		if err != nil {
			return err
		}
		users = append(users, user)
	}
	if !p.UsesNKeys() {
		return nil
	}
	return write(filepath.Join(machines[0].Folder, UsersFile), natsq.Authorization(users))
}

func (p Plan) writeAdmin() (shared, error) {
	authority, err := certs.NewAuthority("OOMFleet", 10*Validity)
	if err != nil {
		return shared{}, err
	}
	if err := authority.Write(p.Admin("ca.pem"), p.Admin("ca.key")); err != nil {
		return shared{}, err
	}
	ca, err := os.ReadFile(p.Admin("ca.pem"))
	if err != nil {
		return shared{}, err
	}
	token, holder, err := apiserver.NewToken("admin", apiserver.RoleAdmin, time.Time{})
	if err != nil {
		return shared{}, err
	}
	servers := lists.Map(p.Fleet().Coordinators, func(c config.Coordinator) string { return c.API })
	env := export("OOMFLEET_SERVER", strings.Join(servers, ",")) + export("OOMFLEET_CA", p.Admin("ca.pem")) + export("OOMFLEET_TOKEN_FILE", p.Admin("token"))
	return shared{authority: authority, ca: string(ca), tokens: holder.Line() + "\n"},
		errors.Join(write(p.Admin("token"), token.Reveal()+"\n"), write(p.Admin("env"), env))
}

// writeMachine fills one folder and returns its user of the queue. Agents get no
// certificate and no hashes of tokens.
func (p Plan) writeMachine(m Machine, common shared) (natsq.User, error) {
	if err := os.MkdirAll(m.Folder, 0o700); err != nil {
		return natsq.User{}, err
	}
	in := func(name string) string { return filepath.Join(m.Folder, name) }
	var public string
	var err error
	keyFile := coordinatorKeyFile
	if m.Host == "" {
		keyFile = agentKeyFile
	}
	if p.UsesNKeys() {
		public, err = natsq.EnsureSeed(in(keyFile))
	}
	err = errors.Join(err, p.Fleet().Write(in("fleet.yaml")), write(in("ca.pem"), common.ca))
	for name, text := range common.filesFor(m) {
		err = errors.Join(err, write(in(name), text))
	}
	if m.Host == "" {
		return natsq.AgentUser(public, natsq.Grant{}), err
	}
	return natsq.CoordinatorUser(public), errors.Join(err, write(in("tokens"), common.tokens),
		common.authority.Issue(in("host.pem"), in("host.key"), []string{m.Host}, Validity))
}

func write(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }

// export is a line for a shell, in which value stays text.
func export(name, value string) string {
	return "export " + name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'\n"
}
