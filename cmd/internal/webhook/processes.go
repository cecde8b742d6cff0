package webhook

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

const (
	// maxScriptBytes bounds the parser's stack, which grows with each bracket. A longer script is left to the hook.
	maxScriptBytes = 16 << 10
	// maxShells is how many shells within each other are read.
	maxShells = 4
	// torchrunCount is the variable for torchrun's --nproc_per_node, which Kubeflow sets.
	torchrunCount = "PET_NPROC_PER_NODE"
)

// wholeVariable is like $N, ${N} or, as Kubernetes writes it, $(N).
var wholeVariable = lazyregexp.New(`^\$[({]?(\w+)[)}]?$`)

// activity says whether some statements run Python, and whether they leave it running.
type activity struct{ runs, leavesRunning bool }

func (a activity) or(other activity) activity {
	return activity{a.runs || other.runs, a.leavesRunning || other.leavesRunning}
}

// processFinder looks for a command that plainly starts several processes. The hook notices the others when they run.
type processFinder struct {
	// values are those of the container's variables and the script's.
	values map[string]string
	shells int
	// found says how several are started, or is empty.
	found string
}

// checkOneProcess fails if a container starts several processes at once, since each would take the whole quota.
func (c container) checkOneProcess() error {
	f := processFinder{values: map[string]string{}}
	for _, v := range c.Env {
		if v.ValueFrom == nil {
			f.values[v.Name] = v.Value
		}
	}
	f.readCommand(slices.Concat(c.Command, c.Args))
	if count, isSet := f.values[torchrunCount]; isSet {
		f.noteCount(torchrunCount, count)
	}
	if f.found != "" {
		return fmt.Errorf("a quota is for one process, and %s: start one in each pod", f.found)
	}
	return nil
}

func (f *processFinder) noteCount(launcher, count string) {
	value := count
	if name := wholeVariable().FindStringSubmatch(count); name != nil {
		value = f.values[name[1]]
	}
	if value != "1" {
		f.found = fmt.Sprintf("%s starts %s", launcher, count)
	}
}

func (f *processFinder) noteOperator(operator string) {
	f.found = "the command starts several with " + operator
}

func (f *processFinder) readCommand(words []string) activity {
	if len(words) == 0 || slices.Contains([]string{"echo", "printf", "which", "pip"}, path.Base(words[0])) {
		return activity{}
	}
	if launcher, count := findLauncher(words); launcher != "" {
		f.noteCount(launcher, count)
	}
	if launcher, count := findHydraLauncher(words); launcher != "" {
		f.noteCount(launcher, count)
	}
	if script, isFound := findInnerScript(words); isFound {
		return f.readScript(script)
	}
	if len(words) == 1 && strings.ContainsAny(words[0], " \n") { // for an entry point that ends in sh -c
		return f.readScript(words[0])
	}
	return activity{runs: runsPython(words)}
}

// readScript passes over a script that it cannot read.
func (f *processFinder) readScript(script string) activity {
	if len(script) > maxScriptBytes || f.shells == maxShells {
		return activity{}
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return activity{}
	}
	f.shells++
	defer func() { f.shells-- }()
	return f.readList(file.Stmts)
}

func (f *processFinder) readList(statements []*syntax.Stmt) (all activity) {
	for _, statement := range statements {
		next := f.readStatement(statement)
		if all.leavesRunning && next.runs {
			f.noteOperator("&")
		}
		all = all.or(next)
		if waitsForAll(statement) {
			all.leavesRunning = false
		}
	}
	return all
}

func waitsForAll(statement *syntax.Stmt) bool {
	switch command := statement.Cmd.(type) {
	case *syntax.BinaryCmd:
		return waitsForAll(command.X)
	case *syntax.CallExpr:
		words := spellWords(command.Args)
		return len(words) > 0 && words[0] == "wait" && !slices.Contains(words, "-n")
	}
	return false
}

func (f *processFinder) readStatement(statement *syntax.Stmt) activity {
	found := f.readShellCommand(statement.Cmd)
	found.leavesRunning = found.leavesRunning || (found.runs && statement.Background)
	return found
}

func (f *processFinder) readShellCommand(command syntax.Command) (found activity) {
	switch c := command.(type) {
	case *syntax.CallExpr:
		f.noteValues(c.Assigns)
		return f.readCommand(spellWords(c.Args))
	case *syntax.DeclClause:
		f.noteValues(c.Args)
	case *syntax.BinaryCmd:
		return f.readPair(c)
	case *syntax.Block:
		return f.readList(c.Stmts)
	case *syntax.Subshell:
		return f.readList(c.Stmts)
	case *syntax.IfClause:
		for branch := c; branch != nil; branch = branch.Else {
			found = found.or(f.readList(slices.Concat(branch.Cond, branch.Then)))
		}
	case *syntax.CaseClause:
		for _, item := range c.Items {
			found = found.or(f.readList(item.Stmts))
		}
	case *syntax.ForClause:
		return f.readLoop(c.Do)
	case *syntax.WhileClause:
		return f.readLoop(c.Do)
	case *syntax.FuncDecl:
		f.readStatement(c.Body)
	case *syntax.TimeClause:
		if c.Stmt != nil {
			return f.readStatement(c.Stmt)
		}
	}
	return found
}

func (f *processFinder) readPair(pair *syntax.BinaryCmd) activity {
	first := f.readStatement(pair.X)
	second := f.readStatement(pair.Y)
	isPipe := pair.Op == syntax.Pipe || pair.Op == syntax.PipeAll
	if isPipe && first.runs && second.runs {
		f.noteOperator("|")
	}
	if first.leavesRunning && second.runs {
		f.noteOperator("&")
	}
	return first.or(second)
}

func (f *processFinder) readLoop(body []*syntax.Stmt) activity {
	found := f.readList(body)
	if found.leavesRunning {
		f.noteOperator("& in a loop")
	}
	return found
}

func (f *processFinder) noteValues(assignments []*syntax.Assign) {
	for _, assignment := range assignments {
		if assignment.Name != nil && assignment.Value != nil {
			f.values[assignment.Name.Value] = spell(assignment.Value.Parts)
		}
	}
}

func spellWords(words []*syntax.Word) (spelt []string) {
	for _, word := range words {
		spelt = append(spelt, spell(word.Parts))
	}
	return spelt
}

// spell returns a word without its quotes. Expansions stay as they were written.
func spell(parts []syntax.WordPart) string {
	var text strings.Builder
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			text.WriteString(strings.NewReplacer(`\"`, `"`, `\$`, `$`).Replace(p.Value))
		case *syntax.SglQuoted:
			text.WriteString(p.Value)
		case *syntax.DblQuoted:
			text.WriteString(spell(p.Parts))
		default:
			_ = syntax.NewPrinter().Print(&text, part) // it knows every part of a word, and a Builder takes all
		}
	}
	return text.String()
}
