package trace

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/listing"
)

// RefreshAfter is the age from which an object that is put again is written
// again, so that its time is that of the last put: whoever removes what is old
// and not referred to yet must see that somebody is about to refer to it.
const RefreshAfter = time.Hour

// ErrChanged is returned by Remove for an object that was written since it was
// listed.
var ErrChanged = errors.New("the object was rewritten in the meantime, so it is kept")

// These types are described in package listing.
type (
	ObjectKind   = listing.ObjectKind
	StoredObject = listing.StoredObject
	Upload       = listing.Upload
)

// The kinds of objects.
const (
	KindTrace    = listing.KindTrace
	KindEvidence = listing.KindEvidence
	KindProgram  = listing.KindProgram
	KindCanary   = listing.KindCanary
	KindUpload   = listing.KindUpload
)

// ObjectKinds lists them.
func ObjectKinds() []ObjectKind {
	return []ObjectKind{KindTrace, KindEvidence, KindProgram, KindCanary, KindUpload}
}

// Uploads is what a Driver may offer beside its contract: a look at what was
// begun and not ended, by this program or any other, and its end.
type Uploads interface {
	// Unfinished yields them in any order; an error is yielded once, last.
	Unfinished(ctx context.Context) iter.Seq2[Upload, error]
	// Abort ends one and frees its room; one that is gone is no error.
	Abort(ctx context.Context, u Upload) error
}

// Objects yields everything that stores have put, kind by kind, and what was
// begun and never ended where the driver can tell. Foreign objects are passed
// over. An error ends the listing.
func (s *Store) Objects(ctx context.Context) iter.Seq2[StoredObject, error] {
	return func(yield func(StoredObject, error) bool) {
		for _, kind := range []ObjectKind{KindTrace, KindEvidence, KindProgram, KindCanary} {
			if !s.list(ctx, kind, yield) {
				return
			}
		}
		s.unfinished(ctx, yield)
	}
}

// list yields the objects of one kind, and reports whether the listing may go on.
func (s *Store) list(ctx context.Context, kind ObjectKind, yield func(StoredObject, error) bool) bool {
	prefix, suffix := affixes[kind][0], affixes[kind][1]
	for object, err := range s.driver.List(ctx, prefix) {
		if err != nil {
			yield(StoredObject{}, fmt.Errorf("list objects: %w", err))
			return false
		}
		name, ok := strings.CutSuffix(strings.TrimPrefix(object.Key, prefix), suffix)
		found := StoredObject{Kind: kind, Key: object.Key, Size: object.Size, Modified: object.Modified}
		if kind != KindCanary {
			found.Digest = proto.Digest(name)
			ok = ok && ValidDigest(found.Digest)
		}
		if ok && !yield(found, nil) {
			return false
		}
	}
	return true
}

func (s *Store) unfinished(ctx context.Context, yield func(StoredObject, error) bool) {
	driver, ok := s.driver.(Uploads)
	if !ok {
		return
	}
	for u, err := range driver.Unfinished(ctx) {
		if err != nil {
			yield(StoredObject{}, fmt.Errorf("list unfinished uploads: %w", err))
			return
		}
		if !yield(listing.DescribeUpload(u), nil) {
			return
		}
	}
}

// Remove deletes an object that Objects yielded, unless it was written since:
// then it fails with ErrChanged and leaves it. One that is gone is no error.
// Between the last look and the deletion lies one request: S3 can delete on
// condition of an ETag, but an object that is put again has the same content, and so
// the same ETag.
func (s *Store) Remove(ctx context.Context, o StoredObject) error {
	if o.Kind == KindUpload {
		driver, ok := s.driver.(Uploads)
		if !ok {
			return fmt.Errorf("abort the upload of %s: %w", o.Key, ErrNotFound)
		}
		if err := driver.Abort(ctx, o.Upload()); err != nil {
			return fmt.Errorf("abort the upload of %s: %w", o.Key, err)
		}
		return nil
	}
	now, err := s.driver.Stat(ctx, o.Key)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case err != nil:
		return fmt.Errorf("remove %s: %w", o.Key, err)
	case now.Modified.Sub(o.Modified).Abs() >= time.Second: // listings and looks round differently
		return fmt.Errorf("remove %s: %w", o.Key, ErrChanged)
	}
	if err := s.driver.Delete(ctx, o.Key); err != nil {
		return fmt.Errorf("remove %s: %w", o.Key, err)
	}
	return nil
}

// WithClock returns the store with a clock, by which a put passes over an object
// that was put within RefreshAfter. Without one every put writes.
func (s *Store) WithClock(now func() time.Time) *Store { return &Store{driver: s.driver, now: now} }

// young reports whether an object is as good as just put.
func (s *Store) young(i Info) bool { return s.now != nil && s.now().Sub(i.Modified) < RefreshAfter }
