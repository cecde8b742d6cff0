package fit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// groupChoice is what flags say of the group that is meant.
type groupChoice struct {
	chunk             int
	chunkGiven        bool
	env, params       []string
	workload, gpu     string
	driver, cuda      string
	torch, kind, from string
}

func (g *groupChoice) add(c *cobra.Command) {
	f := c.Flags()
	f.IntVar(&g.chunk, "chunk-size", 0, "choose the coefficients for this chunk size, 0 for none")
	f.StringArrayVar(&g.env, "env", nil, "choose the coefficients for this environment variable, as KEY=VALUE or none; may be repeated")
	f.StringArrayVar(&g.params, "param", nil, "choose the coefficients for this workload parameter, like stem=bfloat16; may be repeated")
	f.StringVar(&g.workload, "workload", "", "choose the coefficients for this workload")
	f.StringVar(&g.gpu, "gpu", "", "choose the coefficients for this GPU model")
	f.StringVar(&g.driver, "driver", "", "choose the coefficients for this driver")
	f.StringVar(&g.cuda, "cuda", "", "choose the coefficients for this CUDA version")
	f.StringVar(&g.torch, "torch", "", "choose the coefficients for this PyTorch version")
	f.StringVar(&g.kind, "kind", "", "choose the coefficients for this quota kind")
	f.StringVar(&g.from, "origin", "", "choose measured, simulated or imported coefficients")
}

// pick returns the coefficients of the one group that the flags leave.
func (g *groupChoice) pick(all []proto.Coefficients) ([]proto.Coefficients, error) {
	env, params := map[string]string{}, map[string]string{}
	if !slices.Equal(g.env, []string{"none"}) {
		if err := cli.ParsePairs("--env", g.env, env); err != nil {
			return nil, err
		}
	}
	if err := cli.ParsePairs("--param", g.params, params); err != nil {
		return nil, err
	}
	fits := func(c proto.Coefficients) bool {
		like := func(wanted, have string) bool { return wanted == "" || wanted == have }
		for name, value := range params {
			if have, ok := c.Group.Workload.Params[name]; !ok || have != value {
				return false
			}
		}
		return like(g.workload, c.Group.Workload.Name) && like(g.gpu, c.Group.GPU) && like(g.driver, c.Group.Driver) && like(g.cuda, c.Group.CUDA) && like(g.torch, c.Group.Torch) &&
			like(g.kind, string(c.QuotaKind)) && like(g.from, string(c.Origin)) &&
			(!g.chunkGiven || g.chunk == c.Group.ChunkSize) && (len(g.env) == 0 || maps.Equal(env, c.Group.Env))
	}
	every := lists.Group(all, func(c proto.Coefficients) string { return strings.Join(choiceFlags(c), " ") })
	groups := slices.DeleteFunc(slices.Clone(every), func(group []proto.Coefficients) bool { return !fits(group[0]) })
	switch len(groups) {
	case 0:
		return nil, errors.New("no group matches the flags; the file has" + listGroups(every))
	case 1:
		return groups[0], nil
	}
	return nil, fmt.Errorf("%d groups match the flags; choose one with%s", len(groups), listGroups(groups))
}

// listGroups shows the flags by which groups differ, one group a line.
func listGroups(groups [][]proto.Coefficients) string {
	common := map[string]int{}
	for _, group := range groups {
		for _, flag := range choiceFlags(group[0]) {
			common[flag]++
		}
	}
	var lines []string
	for _, group := range groups {
		flags := slices.DeleteFunc(choiceFlags(group[0]), func(flag string) bool { return len(groups) > 1 && common[flag] == len(groups) })
		lines = append(lines, "\n  "+strings.Join(flags, " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// choiceFlags are the flags that choose a group.
func choiceFlags(c proto.Coefficients) []string {
	g := c.Group
	var out []string
	add := func(flag, value string) {
		if value != "" {
			out = append(out, flag+" "+cli.Quoted(value))
		}
	}
	add("--workload", g.Workload.Name)
	for _, name := range slices.Sorted(maps.Keys(g.Workload.Params)) {
		add("--param", name+"="+g.Workload.Params[name])
	}
	add("--gpu", g.GPU)
	add("--driver", g.Driver)
	add("--cuda", g.CUDA)
	add("--torch", g.Torch)
	add("--chunk-size", fmt.Sprint(g.ChunkSize))
	var env []string
	for _, name := range slices.Sorted(maps.Keys(g.Env)) {
		env = append(env, "--env "+cli.Quoted(name+"="+g.Env[name]))
	}
	out = append(out, cmp.Or(strings.Join(env, " "), "--env none"))
	add("--kind", string(c.QuotaKind))
	add("--origin", string(c.Origin))
	return out
}
