package proto_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/wiretest"
	"github.com/oomfleet/oomfleet/proto"
)

// ID writes the fields by hand, so this fails for a new one that it lacks.
func TestACellsIDIsTheHashOfItsJSON(t *testing.T) {
	for _, c := range []proto.Cell{wiretest.Full[proto.Cell](wiretest.Words{}), {Env: map[string]string{}}} {
		text, err := json.Marshal(struct {
			Protocol int        `json:"protocol"`
			Cell     proto.Cell `json:"cell"`
		}{proto.Version, c})
		sum := sha256.Sum256(text)
		if want := hex.EncodeToString(sum[:16]); err != nil || string(c.ID()) != want {
			t.Errorf("the id of %s is %s, want %s (%v)", text, c.ID(), want, err)
		}
	}
}

func TestACellIsLoggedWithoutItsCredential(t *testing.T) {
	c := proto.Cell{Env: map[string]string{"HF_TOKEN": "hunter2", "DTYPE": "half"}}
	if text := c.String(); !strings.HasSuffix(text, "DTYPE=half HF_TOKEN=[secret]") || c.Env["HF_TOKEN"] != "hunter2" {
		t.Errorf("the cell is %s, and has the variables %v", text, c.Env)
	}
}
