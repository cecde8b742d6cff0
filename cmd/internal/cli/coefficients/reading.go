package coefficients

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// reading is what flags say of the coefficients that are wanted and of how new
// the answer must be.
type reading struct {
	filter     map[string]*string
	env        []string
	params     []string
	compact    bool
	strict     bool
	consistent bool
	maxAge     time.Duration
}

// add gives a command the flags.
func (r *reading) add(c *cobra.Command) {
	r.filter = map[string]*string{}
	for name, help := range map[string]string{
		"gpu": "only this GPU model", "driver": "only this driver; all is safe under each", "workload": "only this workload",
		"origin": "only measured, simulated or imported",
		"torch":  "only this PyTorch version", "chunk_size": "only this chunk size, 0 for none",
		"target": "only cap, reserve, allocated, reserved or process",
	} {
		r.filter[name] = c.Flags().String(strings.ReplaceAll(name, "_", "-"), "", help)
	}
	r.filter["quota_kind"] = c.Flags().String("kind", "", "only this quota kind")
	c.Flags().StringArrayVar(&r.env, "env", nil, "only this environment, as KEY=VALUE for each variable, or none")
	c.Flags().StringArrayVar(&r.params, "param", nil, "only this workload parameter, like recycles=3; may be repeated")
	c.Flags().BoolVar(&r.compact, "compact", false, "leave the covariances out of the JSON")
	c.Flags().BoolVar(&r.consistent, "consistent", false, "read from the leader, so that every acknowledged write is included")
	c.Flags().DurationVar(&r.maxAge, "max-age", 0, "fail if the coordinator's data may be older than this, like 5s")
}

// addRevision gives a command the flags that pin formulas.
func (r *reading) addRevision(c *cobra.Command) {
	r.filter["revision"] = c.Flags().String("revision", "", "this revision of each group instead of the newest")
	r.filter["as_of"] = c.Flags().String("as-of", "", "the formulas as they were at this applied_index")
	c.Flags().BoolVar(&r.strict, "strict", false,
		"exit with 3 if no formula matches, or one cannot be trusted")
}

// addSize gives a command the flags that select the formulas for one size of job.
func (r *reading) addSize(c *cobra.Command) {
	r.filter["seq_len"] = c.Flags().String("seq-len", "", "only formulas that cover this sequence length")
	r.filter["batch"] = c.Flags().String("batch", "", "only formulas that cover this batch size")
}

// query is the same for the API.
func (r *reading) query() url.Values {
	query := url.Values{}
	for name, value := range r.filter {
		if *value != "" {
			query.Set(name, *value)
		}
	}
	if len(r.env) > 0 {
		query["env"] = r.env
	}
	if len(r.params) > 0 {
		query["param"] = r.params
	}
	if r.compact {
		query.Set("compact", "true")
	}
	if r.consistent {
		query.Set("consistent", strconv.FormatBool(true))
	}
	if r.maxAge > 0 {
		query.Set("max_age", r.maxAge.String())
	}
	return query
}
