package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// recoverElsewhere is the advice for a node that cannot be recovered.
const recoverElsewhere = "run this on a coordinator that has its data, or restore a backup if none has"

// Recovered says what Recover did.
type Recovered struct {
	// ID is the only member now, Was those before it, as far as the log said.
	ID  string   `json:"id"`
	Was []string `json:"was"`
	// LastIndex is the last entry that was found; all up to it are kept.
	LastIndex uint64 `json:"last_index"`
	// Copy is the folder's content of before.
	Copy string `json:"copy"`
	// Unreachable are the other servers that could not be asked whether their logs are newer.
	Unreachable []string `json:"unreachable,omitempty"`
}

// Recover makes a node that has lost the majority of its cluster a cluster of
// its own, after its folder was copied. The node must be stopped. The others are
// refused if they come back with what they hold (removed.go): empty their folders and add them
// anew. Entries that were written and never committed are kept and will be
// committed: nothing that anybody was told is lost if this is the member with
// the longest log. It refuses a node that has lost its own log and not caught up, and any node while another one
// that runs has a leader or a newer log. It needs the raft port's TLS settings to ask for that.
//
// The lost members may have given out later raft indexes and revision numbers, so both go on as after a restore. Then
// it writes one entry, in a term that nobody has seen: a list of members with this node alone.
func Recover(cfg Config) (out Recovered, err error) {
	if err := cfg.Validate(); err != nil {
		return out, err
	}
	logger := newLogger(cfg.Logger)
	files, err := os.ReadDir(cfg.DataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return out, fmt.Errorf("recover: %w", err)
	}
	errEmpty := fmt.Errorf("recover: %s has no raft log in %s; %s", cfg.ID, cfg.DataDir, recoverElsewhere)
	if len(files) == 0 {
		return out, errEmpty
	}
	s, err := openStore(cfg.DataDir, logger) // nobody else has it, and it is whole
	if err != nil {
		return out, err
	}
	state, err := findState(s)
	if err = errors.Join(err, s.close()); err != nil {
		return out, fmt.Errorf("recover: %w", err)
	}
	if state.last == 0 {
		return out, errEmpty
	}
	out = Recovered{ID: cfg.ID, LastIndex: state.last, Copy: fmt.Sprintf("%s-before-recover-%d", cfg.DataDir, state.last)}
	self := raft.Server{ID: raft.ServerID(cfg.ID), Address: raft.ServerAddress(cfg.listenAddr())}
	for _, m := range state.members {
		out.Was = append(out.Was, string(m.ID))
	}
	if !slices.Contains(out.Was, cfg.ID) {
		return out, fmt.Errorf("recover: %s is not a member of the cluster stored in %s (%v)", cfg.ID, cfg.DataDir, out.Was)
	}
	if state.lacksEntries {
		return out, fmt.Errorf("recover: %s has lost its raft log and has not got it back, so recovering it would "+
			"drop writes; %s", cfg.ID, recoverElsewhere)
	}
	out.Unreachable, err = checkOthers(cfg, state.end)
	if err != nil {
		return out, fmt.Errorf("recover: %w", err)
	}
	if err := os.CopyFS(out.Copy, os.DirFS(cfg.DataDir)); err != nil {
		return out, fmt.Errorf("recover: back up the data folder: %w", err)
	}
	if s, err = openStore(cfg.DataDir, logger); err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.log.SetUint64([]byte(termKey), state.term+1); err != nil {
		return out, fmt.Errorf("recover: write the raft term: %w", err)
	}
	if err := s.writeLostLog(lostLog{}); err != nil { // from now on, this log is the cluster's
		return out, fmt.Errorf("recover: %w", err)
	}
	if err := os.RemoveAll(removedFile(cfg.DataDir)); err != nil {
		return out, fmt.Errorf("recover: %w", err)
	}
	last := state.last
	if len(state.members) > 1 {
		if last, err = s.skipLostHistory(state); err != nil {
			return out, fmt.Errorf("recover: %w", err)
		}
	}
	entry := &raft.Log{Index: last + 1, Term: state.term + 1, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})}
	if err := s.log.StoreLog(entry); err != nil {
		return out, fmt.Errorf("recover: write the new list of members: %w", err)
	}
	return out, nil
}

// skipLostHistory replaces the log by a snapshot at an index that no lost member has reached, and returns that index.
// The snapshot still has the old members, so that Recover can be repeated if it is interrupted.
func (s *store) skipLostHistory(state foundState) (uint64, error) {
	view, err := s.applyAll()
	if err != nil {
		return 0, err
	}
	view = view.AfterLosingHistory(state.last+restoreGap, time.Now().UTC().Round(0))
	members := raft.Configuration{Servers: state.members}
	_, addressEncoder := raft.NewInmemTransport("")
	sink, err := s.snapshots.Create(
		raft.SnapshotVersionMax, view.AppliedIndex, state.term+1, members, view.AppliedIndex, addressEncoder)
	if err != nil {
		return 0, fmt.Errorf("begin a snapshot: %w", err)
	}
	if err := packSnapshot(sink, view); err != nil {
		return 0, errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return 0, fmt.Errorf("write a snapshot: %w", err)
	}
	return view.AppliedIndex, s.clearLog()
}

// applyAll returns the registry after the last entry of the log.
func (s *store) applyAll() (registry.View, error) {
	packer, err := newPacker()
	if err != nil {
		return registry.View{}, err
	}
	newest, err := s.snapshots.newest()
	if err != nil {
		return registry.View{}, err
	}
	machine := registry.New()
	var snapshotEnd uint64
	if newest != nil {
		snapshotEnd = newest.Index
		if machine, err = s.readSnapshot(newest); err != nil {
			return registry.View{}, err
		}
	}
	var unreadable error
	_, err = s.log.eachEntry(func(entry *raft.Log) {
		if unreadable != nil || entry.Type != raft.LogCommand || entry.Index <= snapshotEnd {
			return
		}
		cmd, err := packer.unpack(entry.Data)
		if err != nil {
			unreadable = fmt.Errorf("read entry %d: %w; use the build that wrote it, or a newer one", entry.Index, err)
			return
		}
		machine.Apply(entry.Index, entry.AppendedAt, cmd)
	})
	return machine.View(), errors.Join(unreadable, err)
}

// foundState is where a stopped node has come to.
type foundState struct {
	last, term uint64
	end        position
	members    []raft.Server
	// lacksEntries is set if the node has lost its log, and may not have caught up since.
	lacksEntries bool
}

func findState(s *store) (out foundState, err error) {
	newest, err := s.snapshots.newest()
	if err != nil {
		return out, err
	}
	if out.term, err = s.term(); err != nil {
		return out, err
	}
	var end position
	if newest != nil {
		end = position{newest.Index, newest.Term}
		out.last, out.term, out.members = newest.Index, max(out.term, newest.Term), newest.Configuration.Servers
	}
	last, err := s.log.eachEntry(func(entry *raft.Log) {
		if entry.Type == raft.LogConfiguration && entry.Index > out.last {
			out.members = raft.DecodeConfiguration(entry.Data).Servers
		}
		out.term = max(out.term, entry.Term)
		if entry.Index > end.index {
			end = position{entry.Index, entry.Term}
		}
	})
	if err != nil {
		return out, err
	}
	out.last = max(out.last, last)
	out.end = end
	lost, err := s.readLostLog()
	out.lacksEntries = lost.Unknown || end.olderThan(lost.end())
	return out, err
}
