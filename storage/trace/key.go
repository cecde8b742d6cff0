package trace

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

const canaryPrefix = "canary/"

// affixes stand before and behind the name of an object of each kind in its key.
var affixes = map[ObjectKind][2]string{
	KindTrace: {"traces/", ".parquet"}, KindEvidence: {"evidence/", ".json"}, KindProgram: {"programs/", ".json"}, KindCanary: {canaryPrefix, ".txt"},
}

func keyOf(k ObjectKind, name proto.Digest) string {
	return affixes[k][0] + string(name) + affixes[k][1]
}

// ValidKey reports whether key is one that every store takes as it is:
// [a-z0-9._/-], relative, without empty or dotted steps, at most 200 bytes.
// Names built from axis values would need escaping, which stores do
// differently; keys here come from hashes.
func ValidKey(key string) bool {
	return len(key) <= 200 && strings.Trim(key, "abcdefghijklmnopqrstuvwxyz0123456789._-/") == "" &&
		!slices.ContainsFunc(strings.Split(key, "/"), func(step string) bool { return step == "" || step[0] == '.' })
}

// DigestOf is the digest of an object with this content.
func DigestOf(content []byte) proto.Digest {
	sum := sha256.Sum256(content)
	return proto.Digest(hex.EncodeToString(sum[:]))
}

// ValidDigest reports whether d is 64 lower-case hexadecimal digits.
func ValidDigest(d proto.Digest) bool {
	return len(d) == 64 && strings.Trim(string(d), "0123456789abcdef") == ""
}
