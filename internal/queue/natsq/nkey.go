package natsq

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"

	"github.com/nats-io/nkeys"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// NewNKey draws the key pair of a queue user: the seed stays with whoever is
// that user, the public half goes into the server's configuration.
func NewNKey() (seed secret.Text, public string, err error) {
	key, err := nkeys.CreateUser()
	if err != nil {
		return secret.Text{}, "", fmt.Errorf("generate an nkey: %w", err)
	}
	text, noSeed := key.Seed()
	public, err = key.PublicKey()
	return secret.Of(string(text)), public, errors.Join(noSeed, err)
}

// PublicNKey is the public half of a user's seed. Its error never repeats the seed.
func PublicNKey(seed secret.Text) (string, error) {
	text := []byte(seed.Reveal())
	kind, raw, err := nkeys.DecodeSeed(text)
	if err != nil || kind != nkeys.PrefixByteUser || len(raw) != ed25519.SeedSize {
		return "", errors.New("it holds no seed for a NATS user (58 characters, starting with SU)")
	}
	key, err := nkeys.FromSeed(text)
	if err != nil {
		return "", err
	}
	return key.PublicKey()
}

// EnsureSeed returns the public half of the seed in a file. Without such a file
// it draws a seed and writes it there, for the owner alone.
func EnsureSeed(path string) (public string, err error) {
	if public, err = readPublicNKey(path); !errors.Is(err, fs.ErrNotExist) {
		return public, err
	}
	seed, public, err := NewNKey()
	if err == nil {
		err = secret.WriteNew(path, []byte(seed.Reveal()+"\n"), 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("write the seed: %w", err)
	}
	return public, nil
}

// readPublicNKey returns the public half of the seed in a file.
func readPublicNKey(path string) (string, error) {
	seed, err := secret.ReadFile(path)
	if err != nil {
		return "", err
	}
	public, err := PublicNKey(seed)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return public, nil
}
