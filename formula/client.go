package formula

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	// ErrNotFound is returned when no formula matches a query.
	ErrNotFound = errors.New("no formula matches")
	// ErrAmbiguous is returned when formulas of several groups match a query.
	ErrAmbiguous = errors.New("several groups match")
	// ErrTooLow is returned for a strict query if the formula has an unsafe reason: the pinned revision is too low, a
	// GPU is not covered, or every coordinator's answer is old.
	ErrTooLow = errors.New("the formula may be too low")
	// ErrNotForProduction is returned if the formula is not trusted, or has an origin that the query does not take.
	// The error is then an *UntrustedError.
	ErrNotForProduction = errors.New("the formula is not safe for production")
)

const (
	// serverTimeout is how long one coordinator may take before the next is asked.
	serverTimeout = 10 * time.Second
	maxAnswer     = 64 << 20
)

// Query selects one group's formula. Strings that are left empty match anything, unless noted.
type Query struct {
	// Target is Reserve if empty.
	Target string
	// GPU may be a short name, like "H200" or "RTX 5090". The Driver "all" gives a formula that is safe under every driver in service.
	Workload, GPU, Driver, Torch string
	// Params must be among the workload's parameters.
	Params map[string]string
	// Env and ChunkSize must match exactly: nil is no variables, and 0 is no chunking.
	Env       map[string]string
	ChunkSize int
	// QuotaKind is that of the sweep; "allocator" if empty.
	QuotaKind string
	// Origin must be "simulated" or "imported" to get such formulas. A fleet that fleetctl dev has started without a
	// real GPU gives simulated ones anyway, with a warning; for those from a virtual GPU, set Origin or Driver.
	Origin string
	// Revision pins one of the group's revisions, and AsOf the whole fleet at an applied_index. 0 is the newest.
	Revision int
	AsOf     uint64
	// AllowUntrusted gives the pieces that are not trusted too. They are estimates, and may be too low.
	AllowUntrusted bool
	// Production overrides that and Origin. Fetch then fails unless every piece of the formula is trusted, and was
	// measured on a real GPU.
	Production bool
	// Strict makes Fetch fail with ErrTooLow if the formula has an unsafe reason, even beside AllowUntrusted.
	Strict bool
}

func (q Query) encode() string {
	v := url.Values{"compact": {"true"}, "chunk_size": {strconv.Itoa(q.ChunkSize)},
		"revision": {strconv.Itoa(q.Revision)}, "as_of": {strconv.FormatUint(q.AsOf, 10)}}
	for name, value := range map[string]string{"target": cmp.Or(q.Target, Reserve), "quota_kind": cmp.Or(q.QuotaKind, "allocator"),
		"workload": q.Workload, "gpu": q.GPU, "driver": q.Driver, "torch": q.Torch, "origin": q.Origin} {
		if value != "" {
			v.Set(name, value)
		}
	}
	for name, pairs := range map[string]map[string]string{"env": q.Env, "param": q.Params} {
		for key, value := range pairs {
			v.Add(name, key+"="+value)
		}
	}
	if len(q.Env) == 0 {
		v.Set("env", "none")
	}
	if q.AllowUntrusted {
		v.Set("allow_untrusted", "true")
	}
	if q.Production {
		v.Set("production", "true")
	}
	return v.Encode()
}

// Client asks the coordinators of one fleet in turn. The zero value reads the same
// environment variables as fleetctl. It is safe for concurrent use.
type Client struct {
	// Servers are base URLs, separated by commas. The default is $OOMFLEET_SERVER, or http://127.0.0.1:7400.
	Servers string
	// Token defaults to $OOMFLEET_TOKEN, or the content of $OOMFLEET_TOKEN_FILE.
	// It is sent only over HTTPS or to this machine, unless Insecure is set.
	Token    string
	Insecure bool
	// Transport defaults to one that trusts the authority in $OOMFLEET_CA, if that is set.
	Transport http.RoundTripper
	// Log gets each of a formula's Warnings. The default is slog.Default().
	Log *slog.Logger
}

// answer holds the fields of a list of coefficients and those of a refusal.
type answer struct {
	stamp
	Coefficients []item
	Reasons      []Reason
	Missing      []struct{ Message string }
	Ambiguous    map[string]string
	LeftOut      []leftOutItem `json:"left_out"`
	Code         string
	Message      string
	TooLow       []tooLowItem `json:"too_low"`

	NotCoveredGPUs []UncoveredGPU `json:"not_covered_gpus"`
}

// item is one piece, with the fields of its formula.
type item struct {
	Formula
	piece Piece
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *item) UnmarshalJSON(text []byte) error {
	return errors.Join(json.Unmarshal(text, &i.Formula), json.Unmarshal(text, &i.piece))
}

// reply is what one coordinator's registry has for a query: a formula, or why there is none.
type reply struct {
	answer
	formula Formula
	err     error
}

// Fetch returns the formula that a query selects. It passes over coordinators that are down, or have not heard from a
// leader for five seconds. If all that answer are that old, it takes the freshest and warns.
// It fails with ErrNotFound, ErrAmbiguous, ErrTooLow or ErrNotForProduction, or with what each coordinator said.
func (c Client) Fetch(ctx context.Context, q Query) (Formula, error) {
	c, err := c.withDefaults()
	if err != nil {
		return Formula{}, err
	}
	var failures []error
	var best *reply
	for server := range strings.SplitSeq(c.Servers, ",") {
		server = strings.TrimRight(strings.TrimSpace(server), "/")
		var got reply
		got.answer, got.err = c.ask(ctx, server, q)
		if got.err == nil {
			got.formula, got.err = got.pick(q)
		}
		if got.err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", server, got.err))
		}
		isFinal := got.err == nil || errors.Is(got.err, ErrAmbiguous) || errors.Is(got.err, ErrNotForProduction)
		if isFinal && !got.isOld() {
			best = &got
			break
		}
		isReply := isFinal || errors.Is(got.err, ErrNotFound) // another coordinator may be a little ahead
		if isReply && (best == nil || got.isFresherThan(best.stamp)) {
			best = &got
		}
	}
	switch {
	case best == nil || errors.Is(best.err, ErrNotFound):
		return Formula{}, errors.Join(failures...)
	case best.err != nil:
		return Formula{}, best.err
	}
	f := best.formula.withTrust(best.answer)
	if err := f.check(best.answer, q); err != nil {
		return Formula{}, err
	}
	return c.warn(ctx, f, best.answer, q), nil
}

// ask asks one coordinator.
func (c Client) ask(ctx context.Context, server string, q Query) (answer, error) {
	a, err := c.get(ctx, server+"/v1/coefficients?"+q.encode())
	if a.Code == "not_for_production" {
		return a, newUntrustedError(a.Message, a.Reasons, a.TooLow, q)
	}
	return a, err
}

// notFoundError is ErrNotFound in a coordinator's words.
type notFoundError string

func (e notFoundError) Error() string { return string(e) }

func (notFoundError) Unwrap() error { return ErrNotFound }

// warn adds an answer's warnings to its formula, and logs them.
func (c Client) warn(ctx context.Context, f Formula, a answer, q Query) Formula {
	f.Warnings = f.listWarnings(a)
	f.AgeSeconds = a.AgeSeconds
	f.NotCoveredGPUs = a.NotCoveredGPUs
	for _, low := range a.TooLow {
		if low.Target == f.Target && reflect.DeepEqual(low.Group, f.Group) {
			f.TooLow = &low.TooLow
		}
	}
	if f.Origin == simulated && q.Origin != simulated {
		f.Warnings = append(f.Warnings, "this formula is simulated, and not for production: "+
			`set Query.Origin to "simulated" if that is what you want`)
	}
	for _, note := range f.Warnings {
		cmp.Or(c.Log, slog.Default()).WarnContext(ctx, "memory formula", "note", note)
	}
	return f
}

func (c Client) withDefaults() (Client, error) {
	c.Servers = cmp.Or(c.Servers, os.Getenv("OOMFLEET_SERVER"), "http://127.0.0.1:7400")
	c.Token = cmp.Or(c.Token, os.Getenv("OOMFLEET_TOKEN"))
	if path := os.Getenv("OOMFLEET_TOKEN_FILE"); c.Token == "" && path != "" {
		token, err := os.ReadFile(path)
		if err != nil {
			return c, fmt.Errorf("read OOMFLEET_TOKEN_FILE: %w", err)
		}
		c.Token = strings.TrimSpace(decodeASCII(token))
	}
	if path := os.Getenv("OOMFLEET_CA"); c.Transport == nil && path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return c, fmt.Errorf("read OOMFLEET_CA: %w", err)
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM([]byte(decodeASCII(pem))) {
			return c, fmt.Errorf("OOMFLEET_CA: %s holds no PEM certificate", path)
		}
		c.Transport = &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: pool}, DisableKeepAlives: true}
	}
	return c, nil
}

// decodeASCII returns an ASCII text that an editor may have saved with a byte order mark, or as UTF-16.
func decodeASCII(file []byte) string {
	return strings.NewReplacer("\ufeff", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "").Replace(string(file))
}

// send adds the token, and follows no redirect.
func (c Client) send(request *http.Request) (*http.Response, error) {
	if c.Token != "" {
		host := request.URL.Hostname()
		isPrivate := request.URL.Scheme == "https" || host == "localhost" || net.ParseIP(host).IsLoopback()
		if !c.Insecure && !isPrivate {
			const advice = "use https://, or set Insecure on a trusted network"
			return nil, errors.New("the token would be sent unencrypted: " + advice)
		}
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return (&http.Client{Transport: c.Transport, Timeout: serverTimeout, CheckRedirect: noRedirect}).Do(request)
}

func (c Client) get(ctx context.Context, address string) (a answer, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return a, err
	}
	response, err := c.send(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	a.stamp = readStamp(response.Header)
	err = json.NewDecoder(io.LimitReader(response.Body, maxAnswer)).Decode(&a)
	switch {
	case err != nil:
		return a, fmt.Errorf("the answer (%s) is not a coordinator's: %w", response.Status, err)
	case response.StatusCode == http.StatusNotFound:
		return a, notFoundError(a.Message)
	case response.StatusCode != http.StatusOK:
		return a, fmt.Errorf("%s: %s", response.Status, a.Message)
	}
	return a, nil
}

// describeDifferences names the settings in which the groups of two formulas differ.
func describeDifferences(a, b Formula) string {
	settings := func(f, other Formula) []string {
		g := f.Group
		params := maps.Clone(g.Workload.Params)
		maps.DeleteFunc(params, func(name, value string) bool { return other.Group.Workload.Params[name] == value })
		return []string{
			"origin " + f.Origin, "workload " + g.Workload.Name,
			"params " + strings.TrimPrefix(fmt.Sprint(params), "map"),
			"gpu " + g.GPU, "driver " + g.Driver, "cuda " + g.CUDA, "torch " + g.Torch,
			fmt.Sprint("chunk size ", g.ChunkSize),
		}
	}
	var first, second []string
	others := settings(b, a)
	for i, setting := range settings(a, b) {
		if setting != others[i] {
			first, second = append(first, setting), append(second, others[i])
		}
	}
	return fmt.Sprintf("(%s) and (%s)", strings.Join(first, ", "), strings.Join(second, ", "))
}

// listCandidates leaves out the items from a virtual GPU, unless the query is meant for them.
func (a answer) listCandidates(q Query) []item {
	isUnwanted := func(i item) bool {
		return q.Origin == "" && q.Driver == "" && strings.HasSuffix(i.Group.Driver, "virtual")
	}
	return slices.DeleteFunc(slices.Clone(a.Coefficients), isUnwanted)
}

// pick joins the pieces of the one group in an answer.
func (a answer) pick(q Query) (f Formula, err error) {
	for _, item := range a.listCandidates(q) {
		switch {
		case f.Pieces == nil:
			f = item.Formula
		case f.Origin != item.Origin || !reflect.DeepEqual(f.Group, item.Group):
			return Formula{}, fmt.Errorf("%w: choose between %s", ErrAmbiguous, describeDifferences(f, item.Formula))
		}
		f.Pieces = append(f.Pieces, item.piece)
	}
	switch {
	case a.Ambiguous[f.Origin] != "":
		return Formula{}, fmt.Errorf("%w: %s", ErrAmbiguous, a.Ambiguous[f.Origin])
	case f.Pieces != nil:
		return f, nil
	case len(a.Coefficients) > 0:
		return f, fmt.Errorf(`%w: the fleet has one only from a virtual GPU; set Origin to "simulated" to use it`, ErrNotFound)
	case len(a.Missing) > 0:
		return f, fmt.Errorf("%w: %s", ErrNotFound, a.Missing[0].Message)
	}
	return f, fmt.Errorf("%w: fleetctl coefficients get lists the formulas that the fleet has", ErrNotFound)
}
