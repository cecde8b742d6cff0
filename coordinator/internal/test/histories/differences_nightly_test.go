//go:build nightly

package histories

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// reply has what the comparison reads of a quota, a formula or a refusal.
type reply struct {
	text []byte

	Code         string
	Trusted      bool
	Reasons      []proto.Reason
	Cap          proto.Bytes `json:"allocator_cap_bytes"`
	Reserve      proto.Bytes `json:"reserve_bytes"`
	Coefficients []proto.Coefficients
	Margins      []margin
}

type margin struct{ Why string }

// amounts returns the cap and the reserve of a quota, or the amount of a formula for one size.
func (r reply) amounts(q question) []proto.Bytes {
	if len(r.Coefficients) > 0 {
		return []proto.Bytes{r.Coefficients[0].Bytes(q.length, q.batch)}
	}
	return []proto.Bytes{r.Cap, r.Reserve}
}

func (r reply) reasonCodes() []string {
	return lists.Map(r.Reasons, func(reason proto.Reason) string { return string(reason.Code) })
}

// hasMarginForGuess reports whether a quota allows for something that its memory model guesses.
func (r reply) hasMarginForGuess() bool {
	return slices.ContainsFunc(r.Margins, func(m margin) bool { return strings.HasSuffix(m.Why, " are guessed") })
}

// fields returns the values in a reply by their paths, in which the items of a list share one name.
func (r reply) fields() map[string][]any {
	found := map[string][]any{}
	var visit func(path string, value any)
	visit = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, field := range value {
				visit(path+"."+name, field)
			}
		case []any:
			for _, item := range value {
				visit(path, item)
			}
		default:
			found[path] = append(found[path], value)
		}
	}
	var whole any
	if err := json.Unmarshal(r.text, &whole); err != nil {
		panic(err) // it has been decoded before
	}
	visit("", whole)
	return found
}

// listDifferences names each way in which two replies to a question differ. Of estimates, only the amounts and the
// reasons count. Of trusted replies, every byte does.
func listDifferences(q question, old, now reply) []string {
	route, _, _ := strings.Cut(strings.TrimPrefix(q.path, "/v1/"), "?")
	if strings.Contains(q.path, "revision=") {
		route = "pin"
	}
	switch {
	case !old.Trusted && !now.Trusted:
		route = "untrusted " + route
	case old.hasMarginForGuess() || now.hasMarginForGuess():
		route = "guessed " + route
	}
	var found []string
	switch {
	case old.Code != now.Code:
		found = []string{fmt.Sprintf("the refusal %q became %q", old.Code, now.Code)}
	case old.Trusted && now.Trusted:
		found = slices.Concat(compareAmounts(q, old, now), compareReasons(old, now), compareTexts(old, now))
	default:
		found = slices.Concat(compareAmounts(q, old, now), compareReasons(old, now))
	}
	return lists.Map(lists.AddNew(nil, found...), func(how string) string { return route + ": " + how })
}

func compareAmounts(q question, old, now reply) (found []string) {
	for i, was := range old.amounts(q) {
		switch is := now.amounts(q)[i]; {
		case is < was:
			found = append(found, "an amount fell")
		case is > was:
			found = append(found, "an amount rose")
		}
	}
	return found
}

func compareReasons(old, now reply) (found []string) {
	switch {
	case old.Trusted && !now.Trusted:
		found = append(found, "the trust is gone")
	case now.Trusted && !old.Trusted:
		found = append(found, "the trust is new")
	}
	for _, code := range old.reasonCodes() {
		if !slices.Contains(now.reasonCodes(), code) {
			found = append(found, "a reason is gone: "+code)
		}
	}
	for _, code := range now.reasonCodes() {
		if !slices.Contains(old.reasonCodes(), code) {
			found = append(found, "a reason is new: "+code)
		}
	}
	return found
}

func compareTexts(old, now reply) (found []string) {
	if bytes.Equal(old.text, now.text) {
		return nil
	}
	was, is := old.fields(), now.fields()
	for _, path := range slices.Sorted(maps.Keys(was)) {
		if is[path] == nil {
			found = append(found, "a field is gone: "+path)
		} else if !slices.Equal(was[path], is[path]) {
			found = append(found, "a field has changed: "+path)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(is)) {
		if was[path] == nil {
			found = append(found, "a field is new: "+path)
		}
	}
	if len(found) == 0 {
		return []string{"the same fields are written in another way"}
	}
	return found
}

// intention is a kind of difference that is meant, as a regular expression, and the reason for it.
type intention struct{ kind, why string }

// mayAlwaysDiffer holds for any two builds. No pin's amount may move, even if it is not trusted.
var mayAlwaysDiffer = []intention{
	{`^untrusted (quota|formula): (an amount|a reason)`, "only who asks for an estimate gets it"},
	{`^untrusted pin: a reason`, "its reasons compare it with the newest formula, which may be an estimate"},
}

// sinceLastRelease has the further ways in which this release is meant to differ from the last one.
var sinceLastRelease = []intention{
	{
		`^(guessed )?quota: a field (is new: \.article\.against|has changed: \.article\.(verdict|waste_bytes))$`,
		"a rule of thumb for PyTorch's memory is compared with the cap",
	},
	{`^(guessed )?quota: a field is new: \.settings_use$`, "it says whether a variable can carry the cap"},
	{
		`^(guessed )?quota: a field has changed: \.reasons\.message$`,
		"a test run still counts while a sweep measures its size again",
	},
	{
		`^formula: a field (is new: \.missing\.group\.(cuda|torch)|has changed: \.missing\.(message|reason))$`,
		"a sweep is fitted as soon as its own cells are done",
	},
	{
		`^formula: a (reason is gone: no_revision|field has changed: ` +
			`\.(coefficients\.(notes|revision)|(coefficients\.)?reasons\.(code|level|message)))$`,
		"a formula keeps its revision while a sweep measures one of its sizes again",
	},
}

// explainDifference returns "" unless a kind of difference is intended.
func explainDifference(kind string) string {
	intended := mayAlwaysDiffer
	if isComparedWithRelease() {
		intended = slices.Concat(intended, sinceLastRelease)
	}
	for _, row := range intended {
		if regexp.MustCompile(row.kind).MatchString(kind) {
			return row.why
		}
	}
	return ""
}

func TestEveryDifferenceOfATrustedReplyIsNamed(t *testing.T) {
	const before = `{"trusted":true,"allocator_cap_bytes":2,"margins":[{"why":"noise"}]}`
	for after, want := range map[string][]string{
		before: nil,
		`{"trusted":false,"allocator_cap_bytes":2,"reasons":[{"code":"untested"}]}`: {
			"quota: the trust is gone", "quota: a reason is new: untested",
		},
		`{"trusted":true,"allocator_cap_bytes":1,"margins":[{"why":"noise"}]}`: {
			"quota: an amount fell", "quota: a field has changed: .allocator_cap_bytes",
		},
		`{"trusted":true,"allocator_cap_bytes":2,"margins":[{"name":"noise"}]}`: {
			"quota: a field is gone: .margins.why", "quota: a field is new: .margins.name",
		},
		before + " ": {"quota: the same fields are written in another way"},
	} {
		replies := []reply{{text: []byte(before)}, {text: []byte(after)}}
		for i := range replies {
			if err := json.Unmarshal(replies[i].text, &replies[i]); err != nil {
				t.Fatal(err)
			}
		}
		got := listDifferences(question{path: "/v1/quota?seq_len=1"}, replies[0], replies[1])
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", after, got, want)
		}
	}
}
