package registry

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestWhichSetupsAreAChange(t *testing.T) {
	withContext := func(size proto.Bytes) Setup { return Setup{GPU: "H200", Driver: "580", Context: size * proto.MiB} }
	unread := withContext(0)
	for _, c := range []struct {
		name     string
		then     []Setup
		now      Setup
		isChange bool
	}{
		{"the same", []Setup{withContext(600)}, withContext(600), false},
		{"noise", []Setup{withContext(600)}, withContext(610), false},
		{"a new firmware", []Setup{withContext(600)}, withContext(900), true},
		{"another driver", []Setup{unread}, Setup{GPU: "H200", Driver: "590"}, true},
		{"a GPU that has not been read yet", []Setup{withContext(600)}, unread, false},
		{"the first reading", []Setup{unread}, withContext(900), true},
		{"a new firmware beside an unread GPU", []Setup{unread, withContext(600)}, withContext(900), true},
		{"the same beside an unread GPU", []Setup{unread, withContext(600)}, withContext(600), false},
	} {
		known := Setups{}.With(c.then...)
		if got := !known.Include(Setups{c.now}); got != c.isChange {
			t.Errorf("%s: a change is %t, want %t", c.name, got, c.isChange)
		}
	}
}
