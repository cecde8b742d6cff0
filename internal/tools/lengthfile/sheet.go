package lengthfile

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// sheetText is the one sheet of an .xlsx file that has lengths or a header for them,
// or else the first, whose error then says what is missing.
func sheetText(data []byte) (string, error) {
	var first, found string
	var names []string
	err := table.EachSheet(data, func(name, text string) {
		first = cmp.Or(first, text)
		s := scan{seen: map[int]bool{}}
		if _, err := s.read(strings.NewReader(text)); err == nil || s.hasRecords() || s.table != nil && s.table.separator == '\t' {
			found, names = text, append(names, name)
		}
	})
	if err == nil && len(names) > 1 {
		err = fmt.Errorf("the sheets %q and %q both have lengths: save the right one as CSV", names[0], names[1])
	}
	return cmp.Or(found, first), err
}
