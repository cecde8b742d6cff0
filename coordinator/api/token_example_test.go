package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func ExampleTokenOf() {
	coordinator := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Println("sent:", r.Header.Get("Authorization"))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "{}")
	}))
	defer coordinator.Close()

	access := api.Access{Token: api.TokenOf("my-token")}
	client, err := api.NewClient(coordinator.URL)
	if err == nil {
		client, err = client.With(access)
	}
	if err == nil {
		_, err = client.Agents(context.Background())
	}
	fmt.Println("printed:", access.Token, err)
	// Output:
	// sent: Bearer my-token
	// printed: [secret] <nil>
}
