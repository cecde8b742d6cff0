package apiserver_test

import (
	"net/http"
	"testing"
)

func TestOnlyAnAdminMayHaveANewTraceStoreMade(t *testing.T) {
	f := newTeamFleet(t)
	for token, isForbidden := range map[string]bool{"a": true, "admin": false} {
		got := f.as(token, http.MethodPost, "/v1/traces/heal", `{"new_store": true}`)
		if (got.status == http.StatusForbidden) != isForbidden {
			t.Errorf("%s: %+v", token, got)
		}
	}
}
