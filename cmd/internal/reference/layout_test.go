package reference

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestLayout(t *testing.T) {
	page := strings.ReplaceAll(`# Title

See [margins](margins.md#the-margins), [quota](../quota.md) and [below](#section).

## Section

<!-- a comment -->

| Key | Meaning |
|---|---|
| 'a' | the first, unless '--flag' is given |
| 'a_name_that_is_too_long_for_its_column' | the second |

1. One.
2. `+strings.Repeat("word ", 20)+`

'''yaml
a:
  b: 1
'''
`, "'", "`")
	want := strings.ReplaceAll(`Title

See margins (fleetctl help margins), quota (docs/quota.md) and below.

Section

  KEY  MEANING
  a    the first, unless '--flag' is given
  a_name_that_is_too_long_for_its_column
       the second

  1. One.
  2. `+strings.Repeat("word ", 17)+`word
     word word

    a:
      b: 1
`, "'", "`")
	if got := layOut(page); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Markup that the layout does not know, such as a word in angle brackets, would silently drop text.
func TestLayoutKeepsEveryWord(t *testing.T) {
	markup := regexp.MustCompile("<!--.*-->|\\]\\([^)]*\\)|```.*")
	word := regexp.MustCompile(`\w+`)
	for _, topic := range Topics() {
		printed := word.FindAllString(strings.ToLower(topic.Text()), -1)
		source := strings.ToLower(markup.ReplaceAllString(topic.markdown, " "))
		for _, want := range word.FindAllString(source, -1) {
			at := slices.Index(printed, want)
			if at < 0 {
				t.Errorf("help %s loses the word %q, or one before it", topic.Name, want)
				break
			}
			printed = printed[at+1:]
		}
	}
}
