package shelltest

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

const pluginFolder = "../../../../deploy/slurm"

// budget ends a Lua program after a number of steps. The interpreter calls Done before each instruction.
type budget struct {
	context.Context
	left int
}

func (b *budget) Done() <-chan struct{} {
	if b.left--; b.left > 0 {
		return nil
	}
	done := make(chan struct{})
	close(done)
	return done
}

func (b *budget) Err() error { return errors.New("the plugin takes too many steps") }

// stepsPerByte bounds the work on any script. A step is an instruction, or a byte that a pattern goes through.
const stepsPerByte = 5000

// plugin is the Slurm plugin in an interpreter of its own.
type plugin struct {
	state   *lua.LState
	harness lua.LValue
	// steps is what the last call has taken.
	steps  int
	budget budget
}

func loadPlugin(t testing.TB) *plugin {
	t.Helper()
	p := &plugin{state: lua.NewState(lua.Options{CallStackSize: 1000, RegistrySize: 1 << 16})}
	t.Cleanup(p.state.Close)
	chunk, err := p.state.LoadFile("testdata/harness.lua")
	if err == nil {
		err = p.state.CallByParam(lua.P{Fn: chunk, NRet: 1, Protect: true}, lua.LString(pluginFolder))
	}
	if err != nil {
		t.Fatal(err)
	}
	p.harness = p.state.Get(-1)

	p.budget.Context = context.Background()
	return p
}

// countSearches adds the work of patterns to the steps, which makes all calls slower.
func (p *plugin) countSearches(t testing.TB) {
	spend := p.state.NewFunction(func(state *lua.LState) int {
		p.budget.left -= max(0, state.ToInt(1))
		return 0
	})
	count := lua.P{Fn: p.state.GetField(p.harness, "count_searches"), Protect: true}
	if err := p.state.CallByParam(count, spend); err != nil {
		t.Fatal(err)
	}
}

// failer is the part of testing.T that rapid.T has too.
type failer interface {
	Fatalf(format string, args ...any)
}

// call runs a function of the harness on a script.
func (p *plugin) call(t failer, function, script string, more ...lua.LValue) string {
	allowed := stepsPerByte * (len(script) + 100)
	p.budget.left = allowed
	p.state.SetContext(&p.budget)

	call := lua.P{Fn: p.state.GetField(p.harness, function), NRet: 1, Protect: true}
	if err := p.state.CallByParam(call, append([]lua.LValue{lua.LString(script)}, more...)...); err != nil {
		t.Fatalf("%v, for the script\n%.2000s", err, script)
	}
	p.steps = allowed - p.budget.left
	defer p.state.Pop(1)
	return p.state.Get(-1).String()
}

// refusal is the only error that the parser may raise.
var refusal = regexp.MustCompile(`^error: the plugin cannot read the script near line \d+: check its quotes`)

// parse returns the commands of a script in the form of listCommands, or false if the parser refuses it.
func (p *plugin) parse(t failer, script string) (commands []string, isReadable bool) {
	answer := p.call(t, "parse", script)
	if refusal.MatchString(answer) {
		return nil, false
	}
	if strings.HasPrefix(answer, "error: ") {
		t.Fatalf("%s, for the script\n%.2000s", answer, script)
	}
	return slices.Sorted(strings.FieldsFuncSeq(answer, func(c rune) bool { return c == 0 })), true
}
