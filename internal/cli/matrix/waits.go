package matrix

import (
	"context"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// otherOrigin adds to the errors of a matrix that wants installed agents that those
// which are announced are of the other origin.
func otherOrigin(ctx context.Context, client *api.Client, origin proto.Origin, err error) error {
	if err == nil || !strings.Contains(err.Error(), "is installed, but no ") {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, cli.RequestTimeout)
	defer cancel()
	list, listErr := client.Agents(limited)
	if listErr != nil || len(list.Agents) == 0 {
		return err
	}
	for _, a := range list.Agents {
		if a.Origin == origin {
			return err
		}
	}
	other := list.Agents[0].Origin
	return exitcode.Usagef("%w\nno online agent is %s; all are %s: pass --origin %s to use them", err, origin, other, other)
}

// onlySimulated is whether agents are announced and none of them measures: a sweep
// of measured cells would wait for ever.
func onlySimulated(ctx context.Context, client *api.Client) bool {
	limited, cancel := context.WithTimeout(ctx, cli.RequestTimeout)
	defer cancel()
	list, err := client.Agents(limited)
	if err != nil || len(list.Agents) == 0 {
		return false
	}
	for _, a := range list.Agents {
		if a.Origin != proto.OriginSimulated {
			return false
		}
	}
	return true
}
