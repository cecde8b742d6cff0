package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// storedWords names the functions that search our own words, because stored data has nothing else, and says where.
var storedWords = map[string]string{
	"coordinator/predict IsForUnreadRecording":   "a refused prediction",
	"internal/tools/runtable IsOutOfMemoryNote":  "the notes of a saved fit",
	"coordinator/internal/inventory blamesAgent": "the problem of a GPU's check",
	"storage/registry IsAbandoned":               "the reason of a cancelled cell",
	"storage/registry IsStranded":                "the reason of a cancelled cell",
}

// mayRead names the folders and functions that search a text which is no message of ours, and says what it is.
var mayRead = map[string]string{
	"agent/probetest":                                "torch's errors",
	"agent/child Failure":                            "torch's errors",
	"agent/child hasOldDriver":                       "torch's reason for finding no GPU",
	"agent/internal/jobwatch addValue":               "the stored name of a package",
	"cmd/internal/cli wrongArguments":                "the errors of cobra",
	"cmd/internal/cli explainMissingFlags":           "the errors of cobra",
	"cmd/internal/cli unreached":                     "the status line of net/http",
	"cmd/internal/cli/cluster writeFindings":         "any detail, so as not to print it twice",
	"cmd/internal/tools/joblog":                      "the logs of jobs",
	"cmd/internal/tools/measure addDryRunNotes":      "the job's own error",
	"cmd/internal/tools/measure explainDryFailure":   "the job's own error",
	"internal/tools/lengthfile looksLikeNucleotides": "a chain of residues",
	"internal/queue/natsq isOutOfStorage":            "the errors of NATS",
	"internal/queue/natsq refuse":                    "the errors of NATS",
	"storage/registry IsForAllDrivers":               "a stored key",
	"storage/registry IsForAllVersions":              "a stored key",
	"storage/trace/s3x classifyConnection":           "the errors of net/http",
}

// TestNoDecisionSearchesOurOwnWords: every message can be reworded without changing what the product does. Code
// may still edit a message for display, as when it turns a parameter's name into a flag.
func TestNoDecisionSearchesOurOwnWords(t *testing.T) {
	texts := load(t).filter(func(file string) bool {
		return path.Ext(file) == ".go" && !strings.HasSuffix(file, "_test.go") && !testSupport.MatchString(file)
	})
	allowed := maps.Clone(mayRead)
	maps.Copy(allowed, storedWords)
	unused := maps.Clone(allowed)
	for _, found := range findWordSearches(t, texts) {
		function := path.Dir(found.file) + " " + found.function
		delete(unused, function)
		delete(unused, path.Dir(found.file))
		if allowed[function] == "" && allowed[path.Dir(found.file)] == "" {
			t.Errorf("%s:%d: %s searches a message. Decide by a code or a type. If the text is another program's, "+
				"list it in mayRead", found.file, found.line, found.function)
		}
	}
	for name := range unused {
		t.Errorf("%s searches no message any more: take it off its list", name)
	}
}

func TestWordSearchesAreFound(t *testing.T) {
	const source = `package p
const busy = "it is busy"
func say() string { return "the store is full; give --card-memory" }
func f() { _ = %s }`
	for code, want := range map[string]int{
		`strings.Contains(err.Error(), "gone")`:       1,
		`strings.HasPrefix(w.Message, g.Summary())`:   1,
		`strings.HasPrefix(s, busy)`:                  1,
		`strings.Contains(s, "store is full")`:        1,
		`strings.Contains(s, "--card-memory")`:        1,
		`p.Message == message`:                        1,
		`w.Advice == busy`:                            1,
		`strings.Contains(s, ErrGone.Error())`:        1,
		`pattern.MatchString(err.Error())`:            1,
		`p.Message == busy`:                           1,
		`err.Error() != "gone"`:                       1,
		`func() { switch p.Why { case busy: } }`:      1,
		`strings.Contains(s, "Tried to allocate")`:    0,
		`strings.ReplaceAll(err.Error(), "\n", "; ")`: 0,
		`p.Code == "busy"`:                            0,
		`p.Message == ""`:                             0,
	} {
		if got := findWordSearches(t, map[string]string{"p/p.go": fmt.Sprintf(source, code)}); len(got) != want {
			t.Errorf("%s: found %v", code, got)
		}
	}
}

// wordSearch is a place where code looks for words in a text.
type wordSearch struct {
	file, function string
	line           int
}

var (
	searchFunction = regexp.MustCompile(`^(Contains|HasPrefix|HasSuffix|Index|LastIndex|EqualFold|Count|Cut\w*)$`)
	patternMethod  = regexp.MustCompile(`^(MatchString|Find\w*String\w*)$`)
	// messageName matches the fields, methods and variables that hold sentences for people.
	messageName = regexp.MustCompile(
		`^(?i:error|message|why|reason|detail|advice|summary|conclusion|title|note|warning|sentence|chain|problem)$`)
	prose    = regexp.MustCompile(`[a-z][,:;]? +[a-z]|^--[a-z]`)
	hasWords = regexp.MustCompile(`[A-Za-z]|--`)
)

// wordFinder knows the strings of some source files.
type wordFinder struct {
	// literals are all strings, and constants the named ones, as PACKAGE.NAME.
	literals  []string
	constants map[string]string
}

// findWordSearches returns the places that search a message for anything, or any text for words that the files say.
func findWordSearches(t *testing.T, texts map[string]string) (found []wordSearch) {
	positions := token.NewFileSet()
	finder := wordFinder{constants: map[string]string{}}
	var files []*ast.File
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		file, err := parser.ParseFile(positions, name, texts[name], parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
		finder.learn(file)
	}
	for _, file := range files {
		function := ""
		ast.Inspect(file, func(node ast.Node) bool {
			if declaration, ok := node.(*ast.FuncDecl); ok {
				function = declaration.Name.Name
			}
			if isTrim(node) {
				return false
			}
			if finder.isSearch(file.Name.Name, node) {
				at := positions.Position(node.Pos())
				found = append(found, wordSearch{at.Filename, function, at.Line})
			}
			return true
		})
	}
	return found
}

func (f *wordFinder) learn(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.BasicLit:
			f.literals = append(f.literals, literal(node))
		case *ast.ValueSpec:
			for i, value := range node.Values {
				if text := firstLiteral(value); text != "" && node.Type == nil { // a typed constant is a code
					f.constants[file.Name.Name+"."+node.Names[i].Name] = text
				}
			}
		}
		return true
	})
}

// firstLiteral returns the string that an expression is, or that a sum of strings begins with.
func firstLiteral(e ast.Expr) string {
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		return firstLiteral(sum.X)
	}
	return literal(e)
}

func (f *wordFinder) isSearch(pkg string, node ast.Node) bool {
	switch node := node.(type) {
	case *ast.BinaryExpr:
		isComparison := node.Op == token.EQL || node.Op == token.NEQ
		return isComparison && (f.comparesWords(pkg, node.X, node.Y) || f.comparesWords(pkg, node.Y, node.X))
	case *ast.SwitchStmt:
		return slices.ContainsFunc(node.Body.List, func(clause ast.Stmt) bool {
			compares := func(words ast.Expr) bool { return f.comparesWords(pkg, node.Tag, words) }
			return slices.ContainsFunc(clause.(*ast.CaseClause).List, compares)
		})
	case *ast.CallExpr:
		return f.isSearchCall(pkg, node)
	}
	return false
}

// comparesWords reports whether a message is compared with a sentence, or with a variable that may hold one.
func (f *wordFinder) comparesWords(pkg string, text, words ast.Expr) bool {
	_, isVariable := words.(*ast.Ident)
	name := nameOf(text)
	mayBeSentence := (isVariable && nameOf(words) != "nil") || hasWords.MatchString(literal(words))
	if mayBeSentence && (name == "Error" || name == "Message") {
		return true
	}
	return isMessage(text) && f.isOurProse(pkg, words)
}

func (f *wordFinder) isSearchCall(pkg string, call *ast.CallExpr) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	switch {
	case !ok || len(call.Args) == 0:
		return false
	case nameOf(selector.X) != "strings":
		return patternMethod.MatchString(selector.Sel.Name) && isMessage(call.Args[0])
	case !searchFunction.MatchString(selector.Sel.Name):
		return false
	}
	text := call.Args[0]
	words := call.Args[1]
	isOnlyLayout := literal(words) != "" && !hasWords.MatchString(literal(words))
	isOurs := isMessage(text) || isMessage(words) || f.isOurProse(pkg, words)
	return isOurs && !isOnlyLayout
}

// isOurProse reports whether an expression is a constant with a sentence, or repeats words from another string.
func (f *wordFinder) isOurProse(pkg string, e ast.Expr) bool {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		pkg = nameOf(selector.X)
	}
	if _, isCall := e.(*ast.CallExpr); !isCall && prose.MatchString(f.constants[pkg+"."+nameOf(e)]) {
		return true
	}
	words := firstLiteral(e)
	if !prose.MatchString(words) {
		return false
	}
	occurrences := 0
	for _, other := range f.literals {
		if strings.Contains(other, words) {
			occurrences++
		}
	}
	return occurrences > 1
}

// isTrim reports whether a statement only shortens a text: it ignores whether strings.Cut found anything.
func isTrim(node ast.Node) bool {
	assignment, ok := node.(*ast.AssignStmt)
	if !ok || len(assignment.Lhs) != 3 {
		return false
	}
	return nameOf(assignment.Rhs[0]) == "Cut" && nameOf(assignment.Lhs[2]) == "_"
}

func isMessage(e ast.Expr) bool { return messageName.MatchString(nameOf(e)) }

// nameOf returns the last name in a variable, a field or a call.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return nameOf(e.Fun)
	}
	return ""
}
