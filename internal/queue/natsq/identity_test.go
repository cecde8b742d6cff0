package natsq

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

func TestSeedsAndCredentialsAreReadAsEditorsSaveThem(t *testing.T) {
	seed, public, err := NewNKey()
	if err != nil {
		t.Fatal(err)
	}
	save := func(text string) string {
		path := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(path, []byte("\ufeff"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	creds := "-----BEGIN NATS USER JWT-----\r\na.b.c\r\n------END NATS USER JWT------\r\n\r\n" +
		"-----BEGIN USER NKEY SEED-----\r\n" + seed.Reveal() + "\r\n------END USER NKEY SEED------"
	verifier, err := nkeys.FromPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	for _, identity := range []Identity{{NKeyFile: save(seed.Reveal() + "\r\n")}, {CredsFile: save(creds)}} {
		client := applyIdentity(t, identity)
		signature, err := client.SignatureCB([]byte("nonce"))
		if err != nil || verifier.Verify([]byte("nonce"), signature) != nil {
			t.Errorf("%+v: no valid signature: %v", identity, err)
		}
	}
	if jwt, err := applyIdentity(t, Identity{CredsFile: save(creds)}).UserJWT(); jwt != "a.b.c" {
		t.Errorf("got the JWT %q, %v", jwt, err)
	}
}

func applyIdentity(t *testing.T, identity Identity) (client nats.Options) {
	t.Helper()
	options, err := identity.identity()
	if err != nil {
		t.Fatal(err)
	}
	for _, option := range options {
		if err := option(&client); err != nil {
			t.Fatal(err)
		}
	}
	return client
}
