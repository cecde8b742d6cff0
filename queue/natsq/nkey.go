package natsq

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/nats-io/nkeys"

	"github.com/oomfleet/oomfleet/internal/secret"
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
	seed, err := secret.ReadFile(path)
	if err == nil {
		if public, err = PublicNKey(seed); err != nil {
			return "", fmt.Errorf("%s: %w", path, err)
		}
		return public, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if seed, public, err = NewNKey(); err != nil {
		return "", err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", fmt.Errorf("write the seed: %w", err)
	}
	_, err = fmt.Fprintln(f, seed.Reveal())
	if err := errors.Join(err, f.Close()); err != nil {
		return "", fmt.Errorf("write the seed: %w", err)
	}
	return public, nil
}
