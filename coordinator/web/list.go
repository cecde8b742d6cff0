package web

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// How many rows of a list are shown at once. A fleet of 200 GPUs fits on one page. Of the sweeps and
// rollouts, which grow every night, a reader wants the open and the newest ones.
const (
	nodeRows    = 250
	historyRows = 25
)

// column is one property of the rows of a list. Its key names it in the address, as a filter (gpu=H200) and as the
// order (sort=gpu, or sort=-gpu for the reverse).
type column[T any] struct {
	key, title string
	// text is what a search looks through, and what the CSV file holds.
	text func(T) string
	// values are what a filter matches, and compare is the order. By default, both go by the text.
	values  func(T) []string
	compare func(a, b T) int
	// menu offers the column's values as a filter. A hidden column has no heading.
	menu, hidden bool
}

func (c column[T]) valuesOf(row T) []string {
	if c.values != nil {
		return c.values(row)
	}
	return []string{c.text(row)}
}

func (c column[T]) order(a, b T) int {
	if c.compare != nil {
		return c.compare(a, b)
	}
	return lists.CompareNatural(c.text(a), c.text(b))
}

// listed is a row of a list.
type listed interface{ NeedsAction() bool }

// list is a table that its address searches, filters, sorts and pages.
type list[T listed] struct {
	// Rows are those of this page, and First and Last their numbers among the matches.
	Rows        []T
	First, Last int
	// Total and Urgent count all rows, and those that need action.
	Total, Urgent int
	Query         url.Values
	Headings      []heading
	Menus         []menu
	// Shared has the values that all rows have in common, by the key of a column with a menu.
	Shared map[string]string

	pageRows int
	matches  []T
	columns  []column[T]
}

// heading is a column's title, with the address that sorts by it. Sorted is a value of aria-sort, or empty.
type heading struct{ Key, Title, Address, Sorted string }

// menu is the filter of one column.
type menu struct {
	Key, Title, Chosen string
	Options            []string
}

// newList applies the parameters of an address to the rows. Unless it names an order, the rows that need action
// come first. Rows that are equal keep their order.
func newList[T listed](rows []T, columns []column[T], query url.Values, pageRows int) list[T] {
	l := list[T]{Total: len(rows), Query: url.Values{}, Shared: map[string]string{}, columns: columns}
	l.pageRows = pageRows
	for _, key := range append(l.keys(), "q", "action", "sort") {
		if value := query.Get(key); value != "" {
			l.Query.Set(key, value)
		}
	}
	words := slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ToLower(query.Get("q")))))
	for _, row := range rows {
		if row.NeedsAction() {
			l.Urgent++
		}
		if l.passesFilters(row) && l.hasWords(row, words) {
			l.matches = append(l.matches, row)
		}
	}
	l.sortMatches()
	l.addMenus(rows)
	pages := max(1, (len(l.matches)+pageRows-1)/pageRows)
	skipped := (min(number(query.Get("page"), 1), pages) - 1) * pageRows
	l.First, l.Last = skipped+1, min(skipped+pageRows, len(l.matches))
	l.Rows = l.matches[skipped:l.Last]
	return l
}

func (l *list[T]) passesFilters(row T) bool {
	for _, c := range l.columns {
		if want := l.Query.Get(c.key); want != "" && !slices.Contains(c.valuesOf(row), want) {
			return false
		}
	}
	return row.NeedsAction() || !l.Query.Has("action")
}

func (l *list[T]) hasWords(row T, words []string) bool {
	if len(words) == 0 {
		return true
	}
	text := strings.ToLower(strings.Join(l.texts(row), " "))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

func (l *list[T]) texts(row T) []string {
	return lists.Map(l.columns, func(c column[T]) string { return c.text(row) })
}

// sortMatches also makes the headings, which show the order.
func (l *list[T]) sortMatches() {
	order := func(a, b T) int { return trueFirst(a.NeedsAction(), b.NeedsAction()) }
	for _, c := range l.columns {
		h := heading{Key: c.key, Title: c.title, Address: l.Address("sort", c.key)}
		switch l.Query.Get("sort") {
		case c.key:
			h.Sorted, h.Address, order = "ascending", l.Address("sort", "-"+c.key), c.order
		case "-" + c.key:
			h.Sorted, order = "descending", func(a, b T) int { return c.order(b, a) }
		}
		if !c.hidden {
			l.Headings = append(l.Headings, h)
		}
	}
	slices.SortStableFunc(l.matches, order)
}

// addMenus adds a menu where there is a choice, and for each filter in force, so that it can be seen and removed.
func (l *list[T]) addMenus(rows []T) {
	for _, c := range l.columns {
		chosen, values := l.Query.Get(c.key), map[string]bool{}
		if c.menu {
			for _, row := range rows {
				for _, value := range c.valuesOf(row) {
					values[value] = true
				}
			}
		}
		if len(values) == 1 {
			l.Shared[c.key] = c.text(rows[0])
		}
		if chosen != "" || len(values) > 1 {
			values[chosen] = true
			delete(values, "")
			l.Menus = append(l.Menus, menu{c.key, c.title, chosen, slices.SortedFunc(maps.Keys(values), lists.CompareNatural)})
		}
	}
}

// Address returns the address of the list's first page, with one parameter changed.
func (l list[T]) Address(key, value string) string {
	query := maps.Clone(l.Query)
	query.Set(key, value)
	return "?" + query.Encode()
}

// Matches counts the rows that pass the search and the filters, on all pages.
func (l list[T]) Matches() int { return len(l.matches) }

// Previous returns the address of the page before this one, or "".
func (l list[T]) Previous() string {
	if l.First == 1 {
		return ""
	}
	return l.Address("page", strconv.Itoa(l.First/l.pageRows))
}

// Next returns the address of the page after this one, or "".
func (l list[T]) Next() string {
	if l.Last == len(l.matches) {
		return ""
	}
	return l.Address("page", strconv.Itoa(l.Last/l.pageRows+1))
}

func (l list[T]) table() [][]string {
	return append([][]string{l.keys()}, lists.Map(l.matches, l.texts)...)
}

func (l list[T]) keys() []string {
	return lists.Map(l.columns, func(c column[T]) string { return c.key })
}

// parameters returns those of the list's address.
func (l list[T]) parameters() []string { return append(l.keys(), "q", "action", "sort", "page") }

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
