package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

// silentFor is how long the search for a fresh answer leaves out a coordinator that kept it waiting in vain.
// A table of many quotas would otherwise wait for a dead machine at each of them.
const silentFor = 15 * time.Second

// reply is what one coordinator said: a response, or its refusal.
type reply struct {
	// base is the coordinator's place in Client.bases.
	base     int
	response *http.Response
	err      error
}

// readStamp returns how fresh a response says that it is. It is empty for one that is not from the registry.
func readStamp(header http.Header) answer.Stamp {
	index, _ := strconv.ParseUint(header.Get(protocol.HeaderIndex), 10, 64)
	age, _ := strconv.ParseFloat(header.Get(protocol.HeaderAge), 64)
	return answer.Stamp{AppliedIndex: index, AgeSeconds: age, Role: header.Get(protocol.HeaderRole)}
}

func (r reply) stamp() answer.Stamp {
	if r.response != nil {
		return readStamp(r.response.Header)
	}
	refused, isProblem := errors.AsType[*Problem](r.err)
	if isProblem && isRefusal(refused) {
		return refused.stamp
	}
	return answer.Stamp{}
}

// inMemory returns the reply with its whole body read, so that it outlasts its connection.
func (r reply) inMemory() reply {
	if r.response == nil {
		return r
	}
	defer r.response.Body.Close()
	text, err := io.ReadAll(r.response.Body)
	if err != nil {
		return reply{base: r.base, err: err}
	}
	r.response.Body = io.NopCloser(bytes.NewReader(text))
	return r
}

// wantsFresh reports whether a request asks about the fleet, and not about the coordinator that answers.
func (r request) wantsFresh() bool {
	return r.method == http.MethodGet && r.accept == documentType && !strings.HasPrefix(r.path, "/v1/status")
}

// preferFresh returns a reply if it is fresh. Otherwise it asks the untried coordinators, and returns the first
// fresh reply, or else the freshest.
func (c *Client) preferFresh(ctx context.Context, r request, best reply, untried []int) reply {
	if !r.wantsFresh() || !best.stamp().IsOld() {
		return best
	}
	best = best.inMemory()
	for _, base := range untried {
		other := c.askAnother(ctx, r, base)
		stamp := other.stamp()
		switch {
		case stamp.Role == "": // it gave no answer from its registry
		case !stamp.IsOld():
			return other
		case stamp.IsFresherThan(best.stamp()):
			best = other
		}
	}
	hasOwnWarning := r.isQuestion && best.err == nil
	if c.warn != nil && !hasOwnWarning {
		c.warn(best.stamp().DescribeAge())
	}
	return best
}

// askAnother asks a coordinator while an old reply is at hand, and leaves the caller time to use that.
func (c *Client) askAnother(ctx context.Context, r request, base int) reply {
	since, wasSilent := c.silentSince.Load(base)
	if wasSilent && time.Since(since.(time.Time)) < silentFor {
		return reply{}
	}
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	response, err := c.send(ctx, c.bases[base], r)
	if errors.Is(err, protocol.ErrSilent) || errors.Is(err, context.DeadlineExceeded) {
		c.silentSince.Store(base, time.Now())
	}
	return reply{base, response, err}.inMemory()
}

// WarnOfOldAnswers makes the client call warn whenever no coordinator has a fresh answer, so that it uses an old one.
// Quotas are left out, since they have this among their Warnings. Call it before the first request.
func (c *Client) WarnOfOldAnswers(warn func(warning string)) { c.warn = warn }

// IsOld reports whether the coordinator has not heard from a leader for some seconds, and may have missed changes.
func (p Position) IsOld() bool { return answer.Stamp(p).IsOld() }

// Position says where an answer stands: what it was read from and how old that
// may be.
type Position struct {
	// AppliedIndex is the log position that the answer holds at.
	AppliedIndex uint64 `json:"applied_index"`
	// AgeSeconds is how old that may be at most: 0 on the leader; on a follower
	// the time since it last knew that it had everything.
	AgeSeconds float64 `json:"age_seconds"`
	// Role is the answering node's: leader, follower or catching up.
	Role string `json:"role"`
}
