package apiserver_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
)

// only drops an answer that another test looks at.
func only[T any](_ T, err error) error { return err }

// closing is only for a stream.
func closing(content io.ReadCloser, err error) error {
	if err == nil {
		_, err = io.Copy(io.Discard, content)
		err = errors.Join(err, content.Close())
	}
	return err
}

// without is the answer of a coordinator that has no cluster.
func without[T any](_ T, err error) error {
	var p *api.Problem
	if errors.As(err, &p) && p.Code == api.CodeUnavailable {
		return nil
	}
	return fmt.Errorf("a coordinator without a cluster answers %w", err)
}

// TestEveryMethodOfTheClient calls every public method of the Go client against
// a running server; what the answers say is tested elsewhere.
func TestEveryMethodOfTheClient(t *testing.T) {
	c, leader, follower, digest := rolledOut(t)
	client := c.clientForEstimates(follower, leader)
	var backup bytes.Buffer
	sub := submission()
	reply, err := client.Submit(t.Context(), sub)
	if err != nil {
		t.Fatal(err)
	}
	q := func(text string) url.Values { return query(t, text) }
	calls := map[string]func(context.Context) error{
		"Submit":   func(ctx context.Context) error { return only(client.Submit(ctx, sub)) },
		"Sweep":    func(ctx context.Context) error { return only(client.Sweep(ctx, reply.Matrix.ID)) },
		"Progress": func(ctx context.Context) error { return only(client.Progress(ctx, reply.Matrix.ID)) },
		"Standing": func(ctx context.Context) error { return only(client.Standing(ctx, reply.Matrix.ID)) },
		"Sweeps":   func(ctx context.Context) error { return only(client.Sweeps(ctx)) },
		"Cancel":   func(ctx context.Context) error { return only(client.Cancel(ctx, reply.Matrix.ID)) },
		"Agents":   func(ctx context.Context) error { return only(client.Agents(ctx)) },
		"BriefSweep": func(ctx context.Context) error {
			return only(client.BriefSweep(ctx, reply.Matrix.ID))
		},
		"Drain": func(ctx context.Context) error {
			if err := c.queue.Announce(ctx, proto.AgentInfo{ID: "gpu-1"}, time.Minute); err != nil {
				return err
			}
			return only(client.Drain(ctx, "gpu-1", api.Drain{WithinSeconds: 60}))
		},
		"AllAgents": func(ctx context.Context) error { return only(client.AllAgents(ctx)) },
		"CheckGPUs": func(ctx context.Context) error {
			return refusedWith(api.CodeNotFound, only(client.CheckGPUs(ctx, []proto.AgentID{"gpu-9"})))
		},
		"Forget":        func(ctx context.Context) error { return only(client.Forget(ctx, []proto.AgentID{"gpu-9"})) },
		"PreviewForget": func(ctx context.Context) error { return only(client.PreviewForget(ctx, []proto.AgentID{"gpu-9"})) },
		"ConfirmBackup": func(ctx context.Context) error { return only(client.ConfirmBackup(ctx, 1)) },
		"Heal": func(ctx context.Context) error {
			return refusedWith(api.CodeRefused, only(client.Heal(ctx, api.Heal{DryRun: true})))
		},
		"Retract": func(ctx context.Context) error {
			return refusedWith(api.CodeNotFound, only(client.Retract(ctx, coordinator.RetractRequest{Sweep: "none", Remove: true})))
		},
		"Collect": func(ctx context.Context) error {
			_, err := client.Collect(ctx, api.Collect{KeepSeconds: 86400, DryRun: true})
			var p *api.Problem
			if errors.As(err, &p) && p.Code == api.CodeRefused { // this server's coordinator has no trace store to look through
				return nil
			}
			return errors.Join(errors.New("it was not refused"), err)
		},
		"Status":             func(ctx context.Context) error { return only(client.Status(ctx)) },
		"LeaderStatus":       func(ctx context.Context) error { return only(client.LeaderStatus(ctx)) },
		"Health":             func(ctx context.Context) error { return only(client.Health(ctx)) },
		"QueueWarnings":      func(ctx context.Context) error { return only(client.QueueWarnings(ctx)) },
		"Coefficients":       func(ctx context.Context) error { return only(client.Coefficients(ctx, q("origin=measured"))) },
		"CoefficientHistory": func(ctx context.Context) error { return only(client.CoefficientHistory(ctx, q("revision=1"))) },
		"Boundaries":         func(ctx context.Context) error { return only(client.Boundaries(ctx, q("seq_len=64"))) },
		"BoundaryHistory":    func(ctx context.Context) error { return only(client.BoundaryHistory(ctx, cell(64).ID(), nil)) },
		"Programs":           func(ctx context.Context) error { return only(client.Programs(ctx, nil)) },
		"Import":             func(ctx context.Context) error { return only(client.Import(ctx, []proto.Coefficients{imported(1)})) },
		"Traces":             func(ctx context.Context) error { return only(client.Traces(ctx, "all")) },
		"Trace":              func(ctx context.Context) error { return closing(client.Trace(ctx, digest)) },
		"TraceURL": func(ctx context.Context) error { // this fleet's store is a folder
			_, err := client.TraceURL(ctx, digest)
			var p *api.Problem
			if errors.As(err, &p) && p.Code == api.CodeRefused {
				return nil
			}
			return errors.Join(errors.New("it was not refused"), err)
		},
		"Quota":     func(ctx context.Context) error { return only(client.Quota(ctx, q("seq_len=64"))) },
		"MaxSeqLen": func(ctx context.Context) error { return only(client.MaxSeqLen(ctx, q("quota_bytes=8589934592"))) },
		"MaxBatch": func(ctx context.Context) error {
			return only(client.MaxBatch(ctx, q("quota_bytes=8589934592&seq_len=64")))
		},
		"Measure": func(ctx context.Context) error {
			return refusedWith(api.CodeBadRequest, only(client.Measure(ctx, q("seq_len=64&origin=imported"))))
		},
		"StreamQuota": func(ctx context.Context) error { // this fleet has no program of batch 3
			_, err := client.StreamQuota(ctx, "32..64", q("batch=3"))
			if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == "not_covered" {
				return nil
			}
			return errors.Join(errors.New("it was not refused"), err)
		},
		"StreamReplicas": func(ctx context.Context) error { // this fleet has no program of batch 3
			_, err := client.StreamReplicas(ctx, "32..64", q("batch=3"))
			if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == "not_covered" {
				return nil
			}
			return errors.Join(errors.New("it was not refused"), err)
		},
		"Replicas": func(ctx context.Context) error {
			return only(client.Replicas(ctx, q("seq_len=64&card_memory_bytes=85899345920")))
		},
		"CompareQuotas": func(ctx context.Context) error {
			return only(client.CompareQuotas(ctx, q("seq_len=64&with=seq_len%3D128")))
		},
		"CompareSweeps": func(ctx context.Context) error { return only(client.CompareSweeps(ctx, q("after=new"))) },
		"Rollouts":      func(ctx context.Context) error { return only(client.Rollouts(ctx)) },
		"Acknowledge": func(ctx context.Context) error { // this sweep was compared with none
			_, err := client.Acknowledge(ctx, "all")
			if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == api.CodeRefused {
				return nil
			}
			return errors.Join(errors.New("it was not refused"), err)
		},
		"Dismiss": func(ctx context.Context) error { return only(client.Dismiss(ctx, "all")) },
		"Repeat": func(ctx context.Context) error {
			return only(client.Repeat(ctx, "all", api.Repetition{Cells: []proto.CellID{cell(64).ID()}, Repeats: 1}))
		},
		"Backup": func(ctx context.Context) error {
			content, err := client.Backup(ctx, true)
			if err != nil {
				return err
			}
			return errors.Join(only(backup.ReadFrom(content)), content.Close())
		},
		"Restore": func(ctx context.Context) error { return only(client.Restore(ctx, backup.Bytes(), true)) },
		"Jobs":    func(ctx context.Context) error { return only(client.Jobs(ctx, true)) },
		"Report": func(ctx context.Context) error {
			question := apiserver.JobQuestion{Workload: "esmfold", SeqLen: 64, Batch: 1}
			return client.Report(ctx, api.JobReport{Question: question, Cap: proto.GiB, Outcome: "passed"})
		},
		"Watch": func(ctx context.Context) error {
			err := client.Watch(ctx, api.WatchOptions{Since: ptr(uint64(0))}, func(api.Event) error { return errEnough })
			if errors.Is(err, errEnough) {
				return nil
			}
			return err
		},
		// This cluster is none of raft's; TestClusterChanges has one.
		"Cluster": func(ctx context.Context) error { return without(client.Cluster(ctx)) },
		"Join":    func(ctx context.Context) error { return without(client.Join(ctx, api.NewMember{ID: "n3"})) },
		"Remove":  func(ctx context.Context) error { return without(client.Remove(ctx, "n3")) },
		"With":    func(context.Context) error { return only(client.With(api.Access{})) },
		"RequireProduction": func(ctx context.Context) error {
			own, err := client.With(api.Access{}) // the other calls go without it
			if err != nil {
				return err
			}
			own.RequireProduction()
			if _, err := own.Coefficients(ctx, q("target=allocated")); !api.IsNotForProduction(err) {
				t.Errorf("for production, a peak gives %v", err)
			}
			return nil
		},
		"AllowUntrusted": func(ctx context.Context) error {
			own := c.client(follower)
			if _, err := own.Quota(ctx, q("seq_len=160")); !api.IsNotForProduction(err) {
				t.Errorf("without it, an estimate gives %v", err)
			}
			own.AllowUntrusted()
			return only(own.Quota(ctx, q("seq_len=160")))
		},
		"AllCoefficients": func(ctx context.Context) error {
			_, _, err := client.AllCoefficients(ctx, nil)
			return err
		},
		"WarnOfOldAnswers": func(context.Context) error {
			client.WarnOfOldAnswers(func(warning string) { t.Error(warning) })
			return nil
		},
	}
	var names []string
	for m := range reflect.TypeFor[*api.Client]().Methods() {
		names = append(names, m.Name)
	}
	if called := slices.Sorted(maps.Keys(calls)); !slices.Equal(names, called) {
		t.Errorf("the client has %v, and called are %v", names, called)
	}
	for _, name := range names { // in the alphabet's order, which takes the backup before it is restored
		if call := calls[name]; call != nil {
			if err := call(t.Context()); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// refusedWith returns nil if err is a refusal with that code.
func refusedWith(code string, err error) error {
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == code {
		return nil
	}
	return errors.Join(errors.New("it was not refused with "+code), err)
}
