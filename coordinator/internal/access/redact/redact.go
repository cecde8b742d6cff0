// Package redact keeps stored credentials out of the API's answers. A new matrix cannot have one, but up to release
// 0.14.0 it could. Its value is part of the ids of cells and the keys of formulas, so it has to stay in the registry.
// It is also quoted in messages of every kind, which is why it is taken out of the finished text of an answer.
//
// A fleet without stored credentials pays nothing for this.
//
// Start reading at Tracker.Follow, then Secrets.Hide.
package redact

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/security/credential"
)

// shortestUnique is the length from which a value is hidden also where it stands without its name, as in a job's
// error. A shorter one could be any word or number of an answer.
const shortestUnique = 16

// setting is a variable or a parameter.
type setting struct{ name, value string }

func (s setting) String() string { return s.name + "=" + s.value }

// Secrets are the credentials of a registry. nil stands for none.
type Secrets struct {
	// shown has what stands for each one in an answer.
	shown map[setting]setting
	// harmless are the other values of their names.
	harmless map[string][]string
	replacer *strings.Replacer
	// assignment finds NAME=value for their names.
	assignment *regexp.Regexp
}

// newSecrets takes all settings, and whether each is a credential. The values of one name are numbered, so that
// their results can still be told apart and asked for.
func newSecrets(isSecret map[setting]bool, order []setting) *Secrets {
	if len(order) == 0 {
		return nil
	}
	s := &Secrets{shown: map[setting]setting{}, harmless: map[string][]string{}}
	counts := map[string]int{}
	for _, secret := range order {
		counts[secret.name]++
		s.shown[secret] = setting{secret.name, credential.Hidden}
		if n := counts[secret.name]; n > 1 {
			s.shown[secret] = setting{secret.name, fmt.Sprintf("%s%d", credential.Hidden, n)}
		}
	}
	for other, isHidden := range isSecret {
		if !isHidden && counts[other.name] > 0 {
			s.harmless[other.name] = append(s.harmless[other.name], other.value)
		}
	}
	names := lists.Map(slices.Sorted(maps.Keys(counts)), func(name string) string {
		return regexp.QuoteMeta(strings.ToValidUTF8(name, ""))
	})
	s.assignment = regexp.MustCompile(`\b(` + strings.Join(names, "|") + `)=([^\s"\\]+)`)
	s.replacer = newReplacer(s.shown)
	return s
}

func newReplacer(shown map[setting]setting) *strings.Replacer {
	var pairs [][2]string
	for secret, standIn := range shown {
		plain := spell(secret)
		replaced := spell(standIn)
		if len(secret.value) >= shortestUnique && strings.Trim(secret.value, "0123456789") != "" {
			plain = append(plain, escape(secret.value)...)
			replaced = append(replaced, escape(standIn.value)...)
		}
		for i := range plain {
			pairs = append(pairs, [2]string{plain[i], replaced[i]})
		}
	}
	// One value may begin with another.
	slices.SortFunc(pairs, func(a, b [2]string) int {
		return cmp.Or(len(b[0])-len(a[0]), cmp.Compare(a[0], b[0]), len(a[1])-len(b[1]), cmp.Compare(a[1], b[1]))
	})
	var flat []string
	for _, pair := range pairs {
		flat = append(flat, pair[0], pair[1])
	}
	return strings.NewReplacer(flat...)
}

// spell returns the ways in which JSON can hold a setting: in a sentence, in a link, in a map and in a group's key.
func spell(s setting) []string {
	spellings := slices.Concat(escape(s.String()), []string{url.QueryEscape(s.String())})
	for _, escapesHTML := range []bool{false, true} {
		member := `"` + inJSON(s.name, escapesHTML) + `":"` + inJSON(s.value, escapesHTML) + `"`
		spellings = append(spellings, member, inJSON(member, false))
	}
	return spellings
}

// escape returns a text as it stands in a JSON string, by itself and in quotes within a sentence.
func escape(text string) []string {
	once := inJSON(text, false)
	return []string{once, inJSON(text, true), inJSON(once, false), inJSON(once, true)}
}

func inJSON(text string, escapesHTML bool) string {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(escapesHTML)
	_ = encoder.Encode(text) // a string always marshals, and a buffer takes it
	return strings.TrimSuffix(strings.TrimPrefix(b.String(), `"`), "\"\n")
}

// Hide returns JSON without the secrets.
func (s *Secrets) Hide(text []byte) []byte {
	if s == nil {
		return text
	}
	// A message may have cut a value short, so whatever else is assigned to one of the names is hidden too.
	return []byte(s.assignment.ReplaceAllStringFunc(s.replacer.Replace(string(text)), func(found string) string {
		name, value, _ := strings.Cut(found, "=")
		begins := func(harmless string) bool { return strings.HasPrefix(harmless, strings.TrimRight(value, ".,;:)'")) }
		if strings.HasPrefix(value, credential.Hidden) || slices.ContainsFunc(s.harmless[name], begins) {
			return found
		}
		return setting{name, credential.Hidden}.String()
	}))
}

// Reveal puts the secrets back into a question that names them as an answer has shown them.
func (s *Secrets) Reveal(rawQuery string) string {
	if s == nil {
		return rawQuery
	}
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return rawQuery
	}
	for secret, standIn := range s.shown {
		for _, field := range []string{"env", "param"} {
			replace(query[field], standIn.String(), secret.String())
			replace(query["with"], field+"="+standIn.String(), field+"="+secret.String())
		}
	}
	return query.Encode()
}

func replace(values []string, old, with string) {
	for i, value := range values {
		if value == old {
			values[i] = with
		}
	}
}
