package shelltest

import (
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// listCommands describes each command of a script that is called run, as mvdan.cc/sh reads it: the blocks around it,
// its words, and the operator after it. testdata/harness.lua does the same with the plugin's parser.
func listCommands(script string) ([]string, error) {
	file, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(script), "")
	if err != nil {
		return nil, err
	}
	var found commands
	found.addBelow(file, "")
	return slices.Sorted(slices.Values(found)), nil
}

type commands []string

// addBelow adds the statements that are nearest below a node.
func (c *commands) addBelow(node syntax.Node, around string) {
	syntax.Walk(node, func(n syntax.Node) bool {
		statement, isStatement := n.(*syntax.Stmt)
		if isStatement {
			c.add(statement, around, ";")
		}
		return !isStatement
	})
}

func (c *commands) add(statement *syntax.Stmt, around, ending string) {
	if statement.Background {
		ending = "&"
	}
	for _, redirection := range statement.Redirs {
		c.addBelow(redirection, around)
	}

	inner := around
	switch command := statement.Cmd.(type) {
	case nil:
		return
	case *syntax.BinaryCmd:
		c.add(command.X, around, strings.Replace(command.Op.String(), "|&", "|", 1))
		c.add(command.Y, around, ending)
		return
	case *syntax.TimeClause:
		if command.Stmt != nil {
			c.add(command.Stmt, around, ending)
		}
		return
	case *syntax.FuncDecl:
		c.add(command.Body, around+"function ", ending)
		return
	case *syntax.CallExpr:
		c.addCall(command, around, ending)
		ending = ";" // it is no block
	case *syntax.DeclClause, *syntax.TestClause, *syntax.ArithmCmd:
		ending = ";"
	case *syntax.ForClause, *syntax.WhileClause:
		inner += "loop "
	}
	if ending == "&" {
		inner += "background "
	}
	c.addBelow(statement.Cmd, inner)
}

func (c *commands) addCall(call *syntax.CallExpr, around, ending string) {
	var words []string
	for _, word := range call.Args {
		words = append(words, spell(word.Parts, escapedOutside))
	}
	if len(words) > 0 && words[0] == "run" {
		*c = append(*c, around+"<"+strings.Join(words, "><")+"> "+ending)
	}
}

// What a backslash protects outside quotes, and within double quotes.
var (
	escapedOutside = regexp.MustCompile(`\\(.)`)
	escapedInside  = regexp.MustCompile("\\\\([\\\\\"`$])")
)

// spell returns a word without its quotes, and with a question mark for each expansion.
func spell(parts []syntax.WordPart, escaped *regexp.Regexp) string {
	var text strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text.WriteString(escaped.ReplaceAllString(part.Value, "$1"))
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			text.WriteString(spell(part.Parts, escapedInside))
		case *syntax.ExtGlob:
			text.WriteString(part.Op.String() + part.Pattern.Value + ")")
		default:
			text.WriteString("?")
		}
	}
	return text.String()
}
