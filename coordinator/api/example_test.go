package api_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

// Example asks for a quota. docs/api.md shows its first lines.
func Example() {
	ctx := context.Background()
	client, err := api.NewClient("http://host-a:7400,http://host-b:7400,http://host-c:7400")
	if err != nil {
		panic(err)
	}
	answer, err := client.Quota(ctx, url.Values{"seq_len": {"384"}, "driver": {"all"}})
	var no *api.Problem
	switch {
	case errors.As(err, &no):
		fmt.Println(no.Code, no.Message) // not_for_production, outside_domain, no_leader, ...
	case err != nil:
		fmt.Println(err) // nobody answers
	default:
		fmt.Println(answer.Reserve, answer.AllocatorCap, answer.Boundary)
	}
}

// ExampleWatchToken sends the token that a file holds at the time of each request, as docs/api.md describes.
func ExampleWatchToken() {
	token, err := api.WatchToken("/etc/oomfleet/read.token", nil)
	if err != nil {
		panic(err)
	}
	client, err := api.NewClient("https://host-a:7400")
	if err != nil {
		panic(err)
	}
	client, err = client.With(api.Access{CurrentToken: token})
	if err != nil {
		panic(err)
	}
	fmt.Println(client.Agents(context.Background()))
}
