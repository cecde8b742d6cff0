package formula

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestPiecesOfOneGroupAreJoinedAndOtherGroupsRefused(t *testing.T) {
	for second, difference := range map[string]string{
		`{"origin": "measured", "group": {"driver": "580"}}`: "",
		`{"origin": "measured", "group": {"driver": "590"}}`: "(driver 580) and (driver 590)",
		`{"origin": "imported", "group": {"driver": "580"}}`: "(origin measured) and (origin imported)",
	} {
		client := Client{Servers: "http://localhost", Transport: inProcess(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"coefficients": [{"origin": "measured", "group": {"driver": "580"}}, `+second+`]}`)
		})}
		f, err := client.Fetch(t.Context(), Query{})
		if difference == "" && len(f.Pieces) != 2 || difference != "" && !(errors.Is(err, ErrAmbiguous) && strings.HasSuffix(err.Error(), difference)) {
			t.Errorf("with %s: %d pieces: %v", second, len(f.Pieces), err)
		}
	}
}
