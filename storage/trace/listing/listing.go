// Package listing describes the objects in a trace store. It is apart from package trace, so that a client of the API
// can name them without compiling the code that reads traces.
package listing

import (
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// ObjectKind says what a stored object is.
type ObjectKind string

// The kinds of objects. An upload is one that was begun and never ended.
const (
	KindTrace    ObjectKind = "trace"
	KindEvidence ObjectKind = "evidence"
	KindProgram  ObjectKind = "program"
	KindCanary   ObjectKind = "canary"
	KindUpload   ObjectKind = "upload"
)

// StoredObject is one object of whatever kind.
type StoredObject struct {
	Kind ObjectKind `json:"kind"`
	Key  string     `json:"key"`
	// Digest is that of the content; empty for canaries and uploads.
	Digest proto.Digest `json:"digest,omitempty"`
	Size   proto.Bytes  `json:"size_bytes"`
	// Modified is when the object was last put, or the upload begun, by the
	// store's clock.
	Modified time.Time `json:"modified"`
	upload   Upload
}

// DescribeUpload returns the object that stands for an unfinished upload.
func DescribeUpload(u Upload) StoredObject {
	return StoredObject{Kind: KindUpload, Key: u.Key, Size: u.Size, Modified: u.Begun, upload: u}
}

// Upload returns the upload that an object of the kind KindUpload stands for.
func (o StoredObject) Upload() Upload { return o.upload }

// Upload is something that was begun and not ended.
type Upload struct {
	// Key is the object's that it was to become; may be empty. ID tells it from
	// others of the key.
	Key, ID string
	Size    proto.Bytes // what has arrived of it; 0 = not known
	Begun   time.Time
}
