// Package table turns a file into rows of cells: CSV with any separator, Markdown,
// aligned columns, JSON or .xlsx, in UTF-8 or UTF-16, with or without gzip. It
// does not know what the columns mean; the caller says that with a Schema.
//
// Start reading at Read. Open and SplitRow serve readers that stream a file.
package table

// Limit is the most that is held in memory of one file, after decompression.
const Limit = 64 << 20

// Schema describes the table that the caller expects. It decides between
// separators, between sheets, and between the lists of a JSON document.
type Schema interface {
	// MatchHeader counts the known columns, and reports whether the required ones are among them.
	MatchHeader(g *Grid) (known int, ok bool)
	Column(name string) Column
	// IsUnit reports whether a word belongs to the number before it.
	IsUnit(word string) bool
}

// Column is what a Schema knows about a column's name.
type Column struct {
	Used     bool
	IsLength bool // a JSON object with this field is a row
	Rank     int  // of several lengths, the lowest rank wins
	PerRow   bool // never inherited from an enclosing JSON object
	IsObject bool // its JSON object stays one cell
}
