package api_test

import (
	"net/http"
	"testing"

	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestOnlyAnAdminMayHaveANewTraceStoreMade(t *testing.T) {
	f := newTeamFleet(t, registry.NewestCommandVersion())
	for token, isForbidden := range map[string]bool{"a": true, "admin": false} {
		got := f.as(token, http.MethodPost, "/v1/traces/heal", `{"new_store": true}`)
		if (got.status == http.StatusForbidden) != isForbidden {
			t.Errorf("%s: %+v", token, got)
		}
	}
}
