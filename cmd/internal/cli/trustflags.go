package cli

import (
	"maps"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
)

// TrustFlags gives --allow-untrusted and --production to a command that asks for a quota or a formula. Client and
// QuotaClient pass them on with each question.
func (a *App) TrustFlags(c *cobra.Command) {
	c.Flags().BoolVar(&a.AllowUntrusted, "allow-untrusted", false,
		"take an estimate where there is no trusted answer; it may be too low")
	c.Flags().BoolVar(&a.Production, "production", false,
		"take only what is trusted and measured on a real GPU by a fleet, whatever other flags ask for")
}

func (a *App) withTrustFlags(client *api.Client) *api.Client {
	if a.AllowUntrusted {
		client.AllowUntrusted()
	}
	if a.Production {
		client.RequireProduction()
	}
	return client
}

// Policy returns which answers to a question a program would get under these flags. A screen asks for the others too,
// and shows them as estimates. Whether simulated ones are given at all is for the fleet to decide.
func (a *App) Policy(question url.Values) trust.Policy {
	policy := trust.ReadPolicy(question)
	policy.AllowUntrusted = a.AllowUntrusted
	policy.AllowSimulated = true
	return policy
}

// WithEstimates returns a copy of a question that asks for untrusted answers too.
func WithEstimates(question url.Values) url.Values {
	all := url.Values{trust.ParamAllowUntrusted: {"true"}}
	maps.Copy(all, question)
	return all
}
