package secret

import (
	"io/fs"
	"testing"
)

func TestRootHandsASecretToAGroup(t *testing.T) {
	for _, c := range []struct {
		mode            fs.FileMode
		handed, refused bool
	}{{0o440, true, false}, {0o640, true, false}, {0o660, true, true}, {0o444, true, true}, {0o440, false, true}, {0o600, false, false}} {
		if tooOpen(c.mode, c.handed) != c.refused {
			t.Errorf("%+v", c)
		}
	}
}
