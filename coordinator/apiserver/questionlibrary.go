package apiserver

import (
	"context"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// readWithin bounds one read from S3, so that a silent store gives an error soon.
const readWithin = 15 * time.Second

// library reads stored programs and recordings for one question. A store that is down
// ends the question: other evidence would give a worse answer that looks final.
func (d *adviser) library(ctx context.Context, abort context.CancelCauseFunc, takeSlot func()) quota.Library {
	read := func(do func(context.Context) error) error {
		if !d.streams { // which read their program even if the answer is cached
			takeSlot()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		limited, cancel := context.WithTimeout(ctx, readWithin)
		defer cancel()
		err := do(limited)
		if lasting := predict.DescribeLastingError(err); lasting != nil || err == nil {
			return lasting
		}
		if ctx.Err() == nil {
			d.Log.Warn("a question needs the trace store, which cannot be read", "error", err)
			abort(unavailable("this answer needs the trace store (S3), which cannot be read: try another coordinator, or again later"))
		}
		return ctx.Err()
	}
	return quota.Library{Answers: &d.programs.Answers,
		Family: func(digest proto.Digest) (f *allocator.Family, err error) {
			err = read(func(ctx context.Context) (err error) {
				f, err = d.programs.Family(ctx, d.Traces, digest)
				return err
			})
			return f, err
		},
		Recording: func(digest proto.Digest) (p *allocator.Program, err error) {
			err = read(func(ctx context.Context) (err error) {
				p, err = d.programs.Recording(ctx, d.Traces, digest)
				return err
			})
			return p, err
		}}
}
