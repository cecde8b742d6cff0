package fit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// groupChoice is what flags say of the group that is meant.
type groupChoice struct {
	wanted      proto.Coefficients
	chunkGiven  bool
	env, params []string
}

func (g *groupChoice) add(c *cobra.Command) {
	f, group := c.Flags(), &g.wanted.Group
	f.IntVar(&group.ChunkSize, "chunk-size", 0, "choose the coefficients for this chunk size, 0 for none")
	f.StringArrayVar(&g.env, "env", nil, "choose the coefficients for this environment variable, as KEY=VALUE or none; may be repeated")
	f.StringArrayVar(&g.params, "param", nil, "choose the coefficients for this workload parameter, like stem=bfloat16; may be repeated")
	f.StringVar(&group.Workload.Name, "workload", "", "choose the coefficients for this workload")
	f.StringVar(&group.GPU, "gpu", "", "choose the coefficients for this GPU model")
	f.StringVar(&group.Driver, "driver", "", "choose the coefficients for this driver")
	f.StringVar(&group.CUDA, "cuda", "", "choose the coefficients for this CUDA version")
	f.StringVar(&group.Torch, "torch", "", "choose the coefficients for this PyTorch version")
	f.StringVar((*string)(&g.wanted.QuotaKind), "kind", "", "choose the coefficients for this quota kind")
	f.StringVar((*string)(&g.wanted.Origin), "origin", "", "choose measured, simulated or imported coefficients")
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
	g.wanted.Group.Env, g.wanted.Group.Workload.Params = env, params
	given := slices.DeleteFunc(choiceFlags(g.wanted), func(flag string) bool {
		return flag == "--chunk-size 0" && !g.chunkGiven || flag == "--env none" && len(g.env) == 0
	})
	every := lists.Group(all, func(c proto.Coefficients) string { return strings.Join(choiceFlags(c), " ") })
	groups := lists.Keep(every, func(group []proto.Coefficients) bool {
		own := choiceFlags(group[0])
		return !slices.ContainsFunc(given, func(flag string) bool { return !slices.Contains(own, flag) })
	})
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
	env := lists.Map(slices.Sorted(maps.Keys(g.Env)), func(name string) string { return "--env " + cli.Quoted(name+"="+g.Env[name]) })
	out = append(out, cmp.Or(strings.Join(env, " "), "--env none"))
	add("--kind", string(c.QuotaKind))
	add("--origin", string(c.Origin))
	return out
}
