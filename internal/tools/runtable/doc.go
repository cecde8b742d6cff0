// Package runtable reads tables of measured runs as people have them: CSV of any
// spreadsheet, Markdown, JSON, .xlsx, packed by gzip or not. Bytes go in; runs
// come out, sorted into groups, with what was taken for what.
//
// It owns the names of columns, the units and the forms of numbers. It refuses to
// guess where a number can be two things (1.234), to mix runs of different stacks
// or settings in one group, and to unpack more than Limit. RunGroup.Fit hands a
// group to package fit.
//
// Package table turns the file into a grid of texts first;
// header.go finds the columns (columns.go and phrase.go know their
// names), notation.go how numbers are written, and
// row.go makes a run of a row, and peaks.go drops peaks that are less than the need. Start reading at Read.
package runtable
