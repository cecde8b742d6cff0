package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// newToken are the flags of one new token.
type newToken struct {
	role, name, team, file, add string
	expires                     time.Duration
}

func (a *app) tokenNewCommand() *cobra.Command {
	var f newToken
	c := &cobra.Command{Use: "new", Short: "Create an API token", Args: cobra.NoArgs,
		Long: `Create an API token. It is shown once, or written to a file with --output.
Coordinators store only its hash: add the hash line to api.tokens_file on every
coordinator. No restart is needed. To revoke the token, remove the line.

Only the team that has submitted a matrix or imported a table may change it, or an
admin. A token is a team by itself unless you give --team. So when you replace a token
that writes, give the new one the team of the old.`,
		Example: "  fleetctl token new --role read --name scheduler --expires 2160h --output scheduler.token --add /etc/oomfleet/tokens",
		RunE:    func(*cobra.Command, []string) error { return a.makeToken(f) }}
	fl := c.Flags()
	fl.StringVar(&f.role, "role", "", "read, job, write or admin (required)")
	fl.StringVar(&f.name, "name", "", "name of the token's owner, shown in logs (required)")
	fl.StringVar(&f.team, "team", "", "team that owns the token's matrices and imports (default: its name)")
	fl.DurationVar(&f.expires, "expires", 0, "validity period, like 2160h (default: never expires)")
	fl.StringVar(&f.file, "output", "", "write the token to this new file (mode 600) instead of showing it")
	fl.StringVar(&f.add, "add", "", "append the token's hash line to this file (api.tokens_file)")
	c.MarkFlagRequired("role")
	c.MarkFlagRequired("name")
	return c
}

func (a *app) makeToken(f newToken) error {
	role, err := apiserver.ParseRole(f.role)
	if err != nil {
		return exitcode.WrongInput(err)
	}
	var end time.Time
	if f.expires < 0 {
		return exitcode.Usagef("--expires %s must not be negative", f.expires)
	}
	if f.expires > 0 {
		end = time.Now().Add(f.expires)
	}
	token, holder, err := apiserver.NewToken(f.name, role, end)
	if err != nil {
		return exitcode.WrongInput(err)
	}
	holder, err = holder.InTeam(f.team)
	if err != nil {
		return exitcode.WrongInput(err)
	}
	shown := token.Reveal()
	if f.file != "" {
		if err := f.writeSecret(shown); err != nil {
			return err
		}
		shown = ""
	}
	// The line is added last, so that no coordinator accepts a token whose secret is lost.
	show := func() error { return a.showToken(shown, holder) }
	if f.add == "" {
		err = show()
	} else {
		err = holder.AppendTo(f.add, show)
	}
	if err != nil {
		return errors.Join(explainNoToken(err), f.removeSecret())
	}
	if f.add != "" {
		fmt.Fprintf(a.Err, "Added the line to %s.\n", f.add)
		fmt.Fprintln(a.Err,
			"Each coordinator reads its own api.tokens_file, so copy the line to those on other machines.")
		return nil
	}
	fmt.Fprintln(a.Err, "Each coordinator reads its own api.tokens_file, so add the line to that file on each of them.")
	return nil
}

func (f newToken) writeSecret(token string) error {
	sameFile := exitcode.Usagef("--output and --add name the same file: " +
		"the first is for the token's owner, and the second is the coordinators' api.tokens_file")
	if f.namesOneFileTwice() {
		return sameFile
	}
	err := secret.WriteNew(f.file, []byte(token+"\n"), 0o600)
	switch {
	case errors.Is(err, fs.ErrExist):
		return exitcode.Usagef("%s already exists: choose another file, or remove it", f.file)
	case err != nil:
		return fmt.Errorf("write the secret: %w", err)
	case f.namesOneFileTwice(): // it did not exist before
		return errors.Join(sameFile, f.removeSecret())
	}
	return nil
}

// namesOneFileTwice reports whether --output and --add lead to the same existing file.
func (f newToken) namesOneFileTwice() bool {
	output, errOutput := os.Stat(f.file)
	tokens, errTokens := os.Stat(f.add)
	return errOutput == nil && errTokens == nil && os.SameFile(output, tokens)
}

// showToken prints the holder's line, and the token unless that is empty.
func (a *app) showToken(token string, holder apiserver.Holder) (err error) {
	switch {
	case a.JSON:
		err = json.NewEncoder(a.Out).Encode(struct {
			Token string `json:"token,omitempty"`
			Line  string `json:"line"`
		}{token, holder.Line()})
	case token == "":
		_, err = fmt.Fprintf(a.Out, "line   %s\n", holder.Line())
	default:
		_, err = fmt.Fprintf(a.Out, "token  %s\nline   %s\n", token, holder.Line())
	}
	if err != nil {
		return fmt.Errorf("write the output: %w", err)
	}
	return nil
}

func explainNoToken(err error) error {
	if errors.Is(err, plaintext.ErrContent) {
		return exitcode.Usagef("no token was created: %w, so correct it and try again", err)
	}
	return fmt.Errorf("no token was created: %w", err)
}

// removeSecret removes the file of a token that no coordinator will accept, so that the command can be repeated.
func (f newToken) removeSecret() error {
	if f.file == "" {
		return nil
	}
	return os.Remove(f.file)
}
