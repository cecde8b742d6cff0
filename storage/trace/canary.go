package trace

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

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
	if _, err := s.put(ctx, KindCanary, canaryOf(who)); err != nil {
		return fmt.Errorf("write and read back a test object: %w", err)
	}
	return nil
}

// CanaryGet reads the object that CanaryPut has stored under a name, perhaps with other keys.
func (s *Store) CanaryGet(ctx context.Context, who string) error {
	content := canaryOf(who)
	want := Info{Size: proto.Bytes(len(content)), SHA256: DigestOf(content)}
	if _, err := s.verify(ctx, keyOf(KindCanary, want.SHA256), want); err != nil {
		return fmt.Errorf("read the test object: %w", err)
	}
	return nil
}

// newestCanaries is how many objects CanaryGetNewest reads. A fleet has one for each agent, but only a few keys.
const newestCanaries = 8

// CanaryGetNewest reads the newest objects that anybody has stored with CanaryPut, if there are any. It passes over
// those that are damaged, or deleted meanwhile.
func (s *Store) CanaryGetNewest(ctx context.Context) error {
	var found []Object
	for object, err := range s.driver.List(ctx, canaryPrefix) {
		if err != nil {
			return fmt.Errorf("list the objects: %w", err)
		}
		if ValidDigest(digestOfCanary(object.Key)) {
			found = append(found, object)
		}
	}
	slices.SortFunc(found, func(a, b Object) int { return b.Modified.Compare(a.Modified) })
	for _, object := range found[:min(len(found), newestCanaries)] {
		_, err := s.verify(ctx, object.Key, Info{Size: object.Size, SHA256: digestOfCanary(object.Key)})
		if err != nil && !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("read the test object %s: %w", object.Key, err)
		}
	}
	return nil
}

// digestOfCanary returns the digest in a key of CanaryPut, and no valid one for a key of Canary.
func digestOfCanary(key string) proto.Digest {
	return proto.Digest(strings.TrimSuffix(strings.TrimPrefix(key, canaryPrefix), affixes[KindCanary][1]))
}

func canaryOf(who string) []byte { return []byte("oomfleet canary of " + who + "\n") }
