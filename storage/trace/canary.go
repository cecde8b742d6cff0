package trace

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// Preparer is a store or a driver that can make its folder or bucket again; see Store.Prepare.
type Preparer interface {
	Prepare(ctx context.Context) (madeFolder string, err error)
}

// Prepare makes the store's folder or bucket if it is gone, and then tests the store as Canary does.
// It returns the path of a folder that it had to make.
func (s *Store) Prepare(ctx context.Context) (madeFolder string, err error) {
	if driver, ok := s.driver.(Preparer); ok {
		if madeFolder, err = driver.Prepare(ctx); err != nil {
			return "", err
		}
	}
	return madeFolder, s.Canary(ctx)
}

// Canary puts, reads, lists and deletes a small object with the options that
// traces will use. Call it at start-up: a store that is misconfigured then says
// so before a GPU has worked for nothing. The error names the step that failed
// and, for ErrRefused, the option to change.
func (s *Store) Canary(ctx context.Context) error {
	var random [16]byte
	rand.Read(random[:]) // never fails, see crypto/rand
	content := []byte("oomfleet canary " + hex.EncodeToString(random[:]) + "\n")
	key := canaryPrefix + hex.EncodeToString(random[:]) + ".txt"
	want := Info{Size: proto.Bytes(len(content)), SHA256: DigestOf(content)}
	if err := s.driver.Put(ctx, key, bytes.NewReader(content), want); err != nil {
		return fmt.Errorf("write a test object: %w", err)
	}
	_, err := s.verify(ctx, key, want)
	if err != nil {
		err = fmt.Errorf("read back the test object: %w", err)
	}
	if err == nil {
		err = s.listed(ctx, key)
	}
	if errDelete := s.driver.Delete(ctx, key); errDelete != nil {
		err = errors.Join(err, fmt.Errorf("delete the test object: %w", errDelete))
	}
	return err
}

func (s *Store) listed(ctx context.Context, key string) error {
	for object, err := range s.driver.List(ctx, canaryPrefix) {
		if err != nil {
			return fmt.Errorf("list the objects: %w", err)
		}
		if object.Key == key {
			return nil
		}
	}
	return errors.New("the test object was written, but the store does not list it")
}

// CanaryPut is Canary for those who may put and read objects and nothing else:
// it stores one small object under the caller's name, the same at every call,
// and reads it back.
func (s *Store) CanaryPut(ctx context.Context, who string) error {
	if _, err := s.put(ctx, KindCanary, []byte("oomfleet canary of "+who+"\n")); err != nil {
		return fmt.Errorf("write and read back a test object: %w", err)
	}
	return nil
}
