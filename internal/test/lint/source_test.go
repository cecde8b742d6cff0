package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// source is the product's Go code, indexed by name. It is parsed but not type-checked, which
// would take a minute, so two things of one name in a package count as one.
type source struct {
	// values are the expressions that a constant, variable or parameter is given, or that a function returns.
	values map[symbol][]expression
	// calls are the arguments of a function, by position.
	calls map[symbol][]expression
	// parameters lead from a parameter to its place in calls.
	parameters map[symbol]symbol
	// fields are the expressions that fields are given, by the field's name in Go.
	fields map[string][]expression
	// jsonNames are the names in JSON of the fields of type string, by their names in Go.
	jsonNames map[string]string
	// constants are those of named types, and the values of enum tags.
	constants []constant
}

type constant struct{ owner, dir, value string }

// symbol is a name in a package or in one of its functions; index is that of a result or an argument.
type symbol struct {
	pkg, function, name string
	index               int
}

// expression is an expression with its place; index selects one result of a call.
type expression struct {
	ast.Expr
	dir, function string
	index         int
}

func (e expression) with(other ast.Expr) expression {
	return expression{Expr: other, dir: e.dir, function: e.function}
}

// testSupport matches the files that are no part of the product, although they are no tests either.
var testSupport = regexp.MustCompile(
	`^(internal/test|cmd/internal/check)/|/(clitest|coordinatortest|toyfleet|testdata)/`)

func parseProduct(t *testing.T) *source {
	s := &source{values: map[symbol][]expression{}, calls: map[symbol][]expression{}, parameters: map[symbol]symbol{},
		fields: map[string][]expression{}, jsonNames: map[string]string{}}
	for name, text := range load(t).product() {
		if testSupport.MatchString(name) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			at := expression{dir: path.Dir(name)}
			if function, ok := declaration.(*ast.FuncDecl); ok {
				at.function = function.Name.Name
				s.addParameters(at, function.Type.Params)
			}
			ast.Inspect(declaration, func(node ast.Node) bool { s.add(at, node); return true })
		}
	}
	return s
}

func (s *source) addParameters(at expression, parameters *ast.FieldList) {
	pkg, index := path.Base(at.dir), 0
	for _, field := range parameters.List {
		for _, name := range field.Names {
			s.parameters[symbol{pkg, at.function, name.Name, 0}] = symbol{pkg, "", at.function, index}
			index++
		}
	}
}

func (s *source) add(at expression, node ast.Node) {
	switch node := node.(type) {
	case *ast.Field:
		s.addField(at, node)
	case *ast.ValueSpec:
		for i, value := range node.Values {
			if named, ok := node.Type.(*ast.Ident); ok && named.Name != "string" && literal(value) != "" {
				s.constants = append(s.constants, constant{path.Base(at.dir) + "." + named.Name, at.dir, literal(value)})
			} else {
				s.assign(node.Names[i], at.with(value))
			}
		}
	case *ast.AssignStmt:
		for i, target := range node.Lhs {
			value := at.with(node.Rhs[min(i, len(node.Rhs)-1)])
			if len(node.Rhs) == 1 {
				value.index = i
			}
			s.assign(target, value)
		}
	case *ast.RangeStmt:
		s.assign(node.Value, at.with(node.X))
	case *ast.KeyValueExpr:
		if key, ok := node.Key.(*ast.Ident); ok {
			s.fields[key.Name] = append(s.fields[key.Name], at.with(node.Value))
		}
	case *ast.ReturnStmt:
		for i, value := range node.Results {
			key := symbol{path.Base(at.dir), "", at.function, i}
			s.values[key] = append(s.values[key], at.with(value))
		}
	case *ast.CallExpr:
		for i, value := range node.Args {
			for _, key := range symbolsOf(at.with(node.Fun)) {
				key.index = i
				s.calls[key] = append(s.calls[key], at.with(value))
			}
		}
	}
}

func (s *source) addField(at expression, field *ast.Field) {
	if field.Tag == nil || len(field.Names) == 0 {
		return
	}
	tag := reflect.StructTag(literal(field.Tag))
	name, _, _ := strings.Cut(tag.Get("json"), ",")
	parameter, _, _ := strings.Cut(tag.Get("query"), ",")
	for value := range strings.FieldsFuncSeq(tag.Get("enum"), func(r rune) bool { return r == ',' }) {
		s.constants = append(s.constants, constant{name + parameter, at.dir, value})
	}
	kind := field.Type
	if list, ok := kind.(*ast.ArrayType); ok {
		kind = list.Elt
	}
	if named, ok := kind.(*ast.Ident); ok && named.Name == "string" && name != "" && name != "-" {
		goName := field.Names[0].Name
		if known := s.jsonNames[goName]; known == "" || name < known { // the same whichever file comes first
			s.jsonNames[goName] = name
		}
	}
}

func (s *source) assign(target ast.Expr, value expression) {
	switch target := target.(type) {
	case *ast.Ident:
		key := symbol{path.Base(value.dir), value.function, target.Name, 0}
		s.values[key] = append(s.values[key], value)
	case *ast.SelectorExpr:
		s.fields[target.Sel.Name] = append(s.fields[target.Sel.Name], value)
	}
}

// symbolsOf returns what a name may stand for.
func symbolsOf(e expression) []symbol {
	pkg := path.Base(e.dir)
	switch name := e.Expr.(type) {
	case *ast.Ident:
		return []symbol{{pkg, e.function, name.Name, 0}, {pkg, "", name.Name, 0}}
	case *ast.SelectorExpr:
		symbols := []symbol{{pkg, "", name.Sel.Name, 0}} // a method
		if other, ok := name.X.(*ast.Ident); ok {
			symbols = append(symbols, symbol{other.Name, "", name.Sel.Name, 0})
		}
		return symbols
	}
	return nil
}

func literal(e ast.Expr) string {
	if text, ok := e.(*ast.BasicLit); ok && text.Kind == token.STRING {
		value, _ := strconv.Unquote(text.Value) // the parser has checked it
		return value
	}
	return ""
}

// enumerated is the form of a value that a program may compare, as a sentence is not.
var enumerated = regexp.MustCompile(`^(?:[A-Za-z][\w-]*|[a-z]+(?: [a-z]+){1,2}|\(?[a-z]+[*^_][\w*^]+\)?)$`)

// follow reports each value that an expression can come to, through names, calls and lists.
func (s *source) follow(e expression, seen map[symbol]bool, report func(value string)) {
	var next []expression
	var names []symbol
	switch node := e.Expr.(type) {
	case *ast.BasicLit:
		if value := literal(node); enumerated.MatchString(value) {
			report(value)
		}
	case *ast.Ident, *ast.SelectorExpr:
		names = symbolsOf(e)
	case *ast.IndexExpr:
		next = append(next, e.with(node.X))
	case *ast.KeyValueExpr:
		next = append(next, e.with(node.Value))
	case *ast.CompositeLit:
		if _, isStruct := node.Type.(*ast.Ident); !isStruct && node.Type != nil {
			for _, element := range node.Elts {
				next = append(next, e.with(element))
			}
		}
	case *ast.CallExpr:
		for _, name := range symbolsOf(e.with(node.Fun)) {
			if name.index = e.index; name.name == "Or" || name.name == "append" || name.name == "string" || name.pkg == "lists" {
				for _, argument := range node.Args {
					next = append(next, e.with(argument))
				}
			}
			if name.pkg != "lists" { // following these would mix the values of all their callers
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			next = append(append(next, s.values[name]...), s.calls[s.parameters[name]]...)
		}
	}
	for _, one := range next {
		s.follow(one, seen, report)
	}
}
