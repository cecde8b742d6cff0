package reference

import (
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/russross/blackfriday/v2"

	"github.com/oomfleet/oomfleet/internal/base/prose"
)

const (
	// width is the most columns that a line of prose gets.
	width = 96
	// widestName is the most columns that a table's first cell may have, if the others are to follow on its line.
	widestName = 28
	// gap lies between a table's columns, and indents a section's text.
	gap = "  "
)

// layOut turns a page into plain text.
func layOut(markdown string) string {
	extensions := blackfriday.Tables | blackfriday.FencedCode | blackfriday.NoIntraEmphasis
	page := blackfriday.New(blackfriday.WithExtensions(extensions)).Parse([]byte(markdown))
	var blocks []string
	indent := ""
	for _, node := range children(page) {
		switch node.Type {
		case blackfriday.Heading:
			blocks = append(blocks, plainText(node)+"\n")
			if node.Level > 1 {
				indent = gap
			}
		case blackfriday.List:
			blocks = append(blocks, layOutList(node, indent))
		case blackfriday.Table:
			blocks = append(blocks, layOutTable(node))
		case blackfriday.CodeBlock:
			blocks = append(blocks, indentLines(string(node.Literal), indent+gap))
		default:
			if text := plainText(node); text != "" {
				blocks = append(blocks, wrap(indent, text))
			}
		}
	}
	return strings.Join(blocks, "\n")
}

func layOutList(list *blackfriday.Node, indent string) string {
	var text strings.Builder
	for i, item := range children(list) {
		marker := "- "
		if list.ListFlags&blackfriday.ListTypeOrdered != 0 {
			marker = fmt.Sprintf("%d. ", i+1)
		}
		text.WriteString(wrap(indent+marker, plainText(item)))
	}
	return text.String()
}

// layOutTable aligns the columns, and wraps the last one.
func layOutTable(table *blackfriday.Node) string {
	rows := readTable(table)
	last := len(rows[0]) - 1
	widths := make([]int, last)
	for _, row := range rows {
		for i, cell := range row[:last] {
			if i > 0 || columns(cell) <= widestName {
				widths[i] = max(widths[i], columns(cell))
			}
		}
	}
	var text strings.Builder
	for _, row := range rows {
		start := gap
		for i, cell := range row[:last] {
			if columns(cell) > widths[i] {
				text.WriteString(gap + cell + "\n")
				cell = ""
			}
			start += fmt.Sprintf("%-*s%s", widths[i], cell, gap)
		}
		text.WriteString(wrap(start, row[last]))
	}
	return text.String()
}

// readTable returns the text of each cell, with the heading in capitals.
func readTable(table *blackfriday.Node) [][]string {
	var rows [][]string
	for _, section := range children(table) {
		for _, row := range children(section) {
			var cells []string
			for _, cell := range children(row) {
				text := plainText(cell)
				if cell.IsHeader {
					text = strings.ToUpper(text)
				}
				if cell.Next != nil {
					text = strings.ReplaceAll(text, "`", "")
				}
				cells = append(cells, text)
			}
			rows = append(rows, cells)
		}
	}
	return rows
}

// plainText returns the words below a node. Code keeps its backticks, and a link is followed by where it leads.
func plainText(parent *blackfriday.Node) string {
	var text strings.Builder
	parent.Walk(func(node *blackfriday.Node, isEntering bool) blackfriday.WalkStatus {
		switch {
		case node.Type == blackfriday.Text:
			text.Write(node.Literal)
		case node.Type == blackfriday.Code:
			text.WriteString("`" + string(node.Literal) + "`")
		case node.Type == blackfriday.Link && !isEntering:
			text.WriteString(describeTarget(string(node.Destination)))
		case node.Type == blackfriday.Paragraph:
			text.WriteString(" ")
		}
		return blackfriday.GoToNext
	})
	return strings.TrimSpace(text.String())
}

// describeTarget says how a reader in a terminal gets to a link's target.
func describeTarget(link string) string {
	file, _, _ := strings.Cut(link, "#")
	switch {
	case file == "":
		return ""
	case strings.Contains(file, "://"):
		return " (" + link + ")"
	case !strings.Contains(file, "/"):
		return " (fleetctl help " + strings.TrimSuffix(file, ".md") + ")"
	}
	return " (" + path.Join("docs/reference", file) + ")"
}

// wrap breaks a text into lines. The first begins with start, and the others are indented as far.
func wrap(start, text string) string {
	indent := strings.Repeat(" ", columns(start))
	wrapped := strings.ReplaceAll(prose.Wrap(text, width-len(indent)), "\n", "\n"+indent)
	return strings.TrimRight(start+wrapped, " ") + "\n"
}

func indentLines(text, indent string) string {
	var indented strings.Builder
	for line := range strings.Lines(text) {
		if line != "\n" {
			indented.WriteString(indent)
		}
		indented.WriteString(line)
	}
	return indented.String()
}

func columns(text string) int { return utf8.RuneCountInString(text) }

func children(parent *blackfriday.Node) []*blackfriday.Node {
	var nodes []*blackfriday.Node
	for node := parent.FirstChild; node != nil; node = node.Next {
		nodes = append(nodes, node)
	}
	return nodes
}
