package web

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// asked are the questions of the start page as the form has them.
type asked struct {
	Subject subject
	SeqLen  int
	Batch   int
	// TypedSeqLen and TypedBatch are what the boxes hold.
	TypedSeqLen, TypedBatch typed
	// Card is the name or size of a card, Driver the other one to compare with.
	Card   string
	Driver string
}

// usualCard is asked about if the fleet's own card is not a known one.
const usualCard = "RTX 5090"

// cardOf returns the card to ask about for a GPU model, as card_memory takes it.
func cardOf(gpu string) string {
	card, known := cards.Lookup(gpu)
	if !known {
		return usualCard
	}
	byName, err := cards.ParseMemory(card.Name)
	if err != nil || byName.Usable != card.Usable { // a part of a card
		return fmt.Sprintf("%dMiB", card.Usable/proto.MiB)
	}
	return card.Name
}

// askedIn reads the form; what is missing gets a value that makes sense for the
// subject.
func askedIn(q url.Values, s subject) asked {
	a := asked{Subject: s, Card: cmp.Or(q.Get("card"), cardOf(s.Query.Get("gpu"))), Driver: q.Get("other")}
	a.SeqLen, a.TypedSeqLen = lengthField().read(q, s.Lengths[1])
	a.Batch, a.TypedBatch = batchField().read(q, max(1, s.Batches[0]))
	if number(a.Card, 0) > 0 {
		a.Card += "GB"
	}
	return a
}

// Mistake says what is wrong with the length or the batch, or is empty.
func (a asked) Mistake() string { return cmp.Or(a.TypedSeqLen.Mistake, a.TypedBatch.Mistake) }

// cardMistake says what is wrong with the card, or is empty.
func (a asked) cardMistake() string {
	if _, err := cards.ParseMemory(a.Card); err != nil {
		return fmt.Sprintf("The card %.40q is not known. Choose one from the menu, or give its memory, like 24GB.",
			a.Card)
	}
	return ""
}

// askedOf reads a request's question, and lists all that it could have asked about.
func askedOf(r *http.Request, client *api.Client) (asked, []subject, error) {
	boundaries, err := client.Boundaries(r.Context(), nil)
	if err != nil {
		return asked{}, nil, err
	}
	imported, err := client.Coefficients(r.Context(), url.Values{"origin": {string(proto.OriginImported)}})
	if err != nil {
		return asked{}, nil, err
	}
	all := subjectsOf(boundaries.Boundaries, imported.Coefficients)
	own, err := chosen(all, r.URL.Query().Get("subject"))
	return askedIn(r.URL.Query(), own), all, err
}

// Address is the view at a path for the same run.
func (a asked) Address(path string) string {
	return path + "?" + url.Values{"subject": {a.Subject.Key()}, "seq_len": {strconv.Itoa(a.SeqLen)}, "batch": {strconv.Itoa(a.Batch)}}.Encode()
}

// number reads a whole number from 1 on, else takes another.
func number(text string, other int) int {
	if n, err := strconv.Atoi(text); err == nil && n > 0 {
		return n
	}
	return other
}

// MaxLength is the end of the slider for lengths. It goes beyond what was swept: the
// API says whether there is an answer.
func (a asked) MaxLength() int { return max(a.SeqLen, min(2*a.Subject.Lengths[1], proto.MaxSeqLen)) }

// MaxBatch is that for batches.
func (a asked) MaxBatch() int { return max(a.Batch, a.Subject.Batches[1], 8) }

// Cards returns the menu of cards, with the asked one.
func (a asked) Cards() []cards.Card {
	all := cards.All()
	if a.Card != "" && !slices.ContainsFunc(all, func(c cards.Card) bool { return c.Name == a.Card }) {
		all = append(all, cards.Card{Name: a.Card})
	}
	return all
}

// point is the question for one run.
func (a asked) point() url.Values {
	q := maps.Clone(a.Subject.Query)
	q.Set("seq_len", strconv.Itoa(a.SeqLen))
	q.Set("batch", strconv.Itoa(a.Batch))
	if a.Subject.Kind != "" {
		q.Set("quota_kind", string(a.Subject.Kind))
	}
	return q
}

// answered is one question with what the API says to it.
type answered struct {
	asked
	Need    *api.Recommendation
	Largest *api.Largest
	// Longer is an estimate of the longest input, where Largest ends with the fleet's knowledge.
	Longer *api.Largest
	Both   *api.QuotaComparison
	// Refused is why there is no answer.
	Refused string
}

// answers are the questions by name.
func (s *site) answers() map[string]func(*http.Request, asked) (answered, error) {
	return map[string]func(*http.Request, asked) (answered, error){"need": s.need, "fits": s.fits, "update": s.update}
}

func (s *site) need(r *http.Request, a asked) (answered, error) {
	q := a.point()
	q.Set("advice", "true")
	found, err := ask(s, r, q, (*api.Client).Quota)
	return answered{asked: a, Need: &found}, err
}

func (s *site) fits(r *http.Request, a asked) (answered, error) {
	q := a.point()
	q.Del("seq_len")
	q.Set("card_memory", a.Card)
	q.Set("advice", "true")
	found, err := ask(s, r, q, (*api.Client).MaxSeqLen)
	out := answered{asked: a, Largest: &found}

	if err == nil && out.AtLeast() && !found.At.IsBuiltIn() {
		q.Del("advice")
		if longer := s.estimateLongest(r, q); longer.Value > found.Value {
			out.Longer = &longer
		}
	}
	return out, err
}

// estimateLongest is for a card that has room for more than the fleet knows. Its Value is 0 if there is no estimate.
func (s *site) estimateLongest(r *http.Request, q url.Values) api.Largest {
	carried, isFound := askOtherDrivers(s, r, q, (*api.Client).MaxSeqLen)
	if isFound && carried.LimitedBy != "domain" {
		return carried
	}

	why := wording.StandInBuiltIn("no sweep has lengths that fill this card")
	builtIn, _ := askBuiltIn(s, r, q, (*api.Client).MaxSeqLen, why)
	if carried.Value > builtIn.Value {
		return carried
	}
	return builtIn
}

// Longest is the question for the longest run that fits.
func (a answered) Longest() asked {
	a.SeqLen = a.Largest.Value
	return a.asked
}

// AtLeast is whether the longest length is where the fleet's knowledge ends, and
// not where the card does.
func (a answered) AtLeast() bool { return a.Largest.LimitedBy == "domain" }

func (s *site) update(r *http.Request, a asked) (answered, error) {
	if a.Driver == "" {
		return answered{asked: a, Refused: "This workload was measured under one driver only. Submit its matrix again under the new one."}, nil
	}
	q := a.point()
	q.Set("driver", cmp.Or(a.Subject.Swept, q.Get("driver")))
	q.Set("with", "driver="+a.Driver)
	// No estimate stands in here: the built-in measurements would hide the very difference that is asked for.
	answer, err := s.client(r).CompareQuotas(r.Context(), q)
	if lists.CompareNatural(answer.A.Driver, answer.B.Driver) > 0 { // the page calls them before and after
		answer.A, answer.B = answer.B, answer.A
	}
	return answered{asked: a, Both: &answer}, err
}

// answer asks one question. That the API has no answer is one too; that it could
// not be asked, or not by this caller, is an error.
func (s *site) answer(r *http.Request, name string, a asked) (answered, error) {
	if a.Subject.Query == nil {
		return answered{asked: a, Refused: nothingKnown}, nil
	}
	mistake := a.Mistake()
	if name == "fits" { // it asks for the length
		mistake = cmp.Or(a.TypedBatch.Mistake, a.cardMistake())
	}
	if mistake != "" {
		return answered{asked: a, Refused: mistake}, nil
	}
	out, err := s.answers()[name](r, a)
	if err != nil {
		out.Refused, err = refusal(err)
	}
	return out, err
}

// nothingKnown is the answer of an empty fleet.
const nothingKnown = "no sweep has results yet"

// fragment answers one question alone, for a page that is open: the form asks for
// it while somebody drags a slider.
func (s *site) fragment(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("question")
	if s.answers()[name] == nil {
		http.NotFound(w, r)
		return
	}
	q := r.URL.Query()
	about, err := url.ParseQuery(q.Get("subject"))
	if err != nil || len(about) == 0 {
		about = nil
	}
	own := subject{Query: about, Swept: q.Get("swept"), Kind: proto.QuotaKind(q.Get("kind"))}
	out, err := s.answer(r, name, askedIn(q, own))
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	s.renderPart(w, name, shown{"start", http.StatusOK, out})
}
