package registry

import (
	"io"
	"maps"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Restored says what a backup brought back.
type Restored struct {
	// Index is the position at which the backup's content holds from now on,
	// BackupIndex the one at which it was taken.
	Index       uint64 `json:"index"`
	BackupIndex uint64 `json:"backup_index"`
	Sweeps      int    `json:"sweeps"`
	Cells       int    `json:"cells"`
	// Coefficients are groups, the earlier sets of a group not counted.
	Coefficients int `json:"coefficients"`
	Programs     int `json:"programs"`
	// Content is View.Content of what was restored.
	Content string `json:"content_hash"`
}

// NoteBackup records that a backup was taken; see View.LastBackup.
type NoteBackup struct{}

func (m *Machine) noteBackupLocked(*NoteBackup) Reply {
	m.v.LastBackup = m.v.AppliedTime
	return Reply{Accepted: true}
}

// WriteBackup writes all but the cluster itself: a backup may be restored into
// a cluster of other coordinators. The form is a snapshot's, so that it has a
// version and a checksum.
func (v View) WriteBackup(w io.Writer) error {
	v.Members, v.LastBackup = nil, time.Time{}
	return v.WriteSnapshot(w)
}

// Content is a hash of the results that a backup holds: like Hash, without the log position,
// the members, and the inventory and revisions, which change as agents come and go. A registry and the one restored from its backup have the
// same.
func (v View) Content() string {
	_, content := v.Hashes()
	return content
}

// Empty reports whether nothing would be lost if v were replaced. Members and
// the inventory do not count, since they stay.
func (v View) Empty() bool {
	return len(v.Sweeps) == 0 && v.Records.Len() == 0 && len(v.Coefficients) == 0 && len(v.History) == 0 && len(v.Programs) == 0
}

// ReadableByMembers fails with ErrOldMember if a member has announced a version that cannot read the view's snapshot.
func (v View) ReadableByMembers() error {
	_, err := gate(v.snapshotVersion(), v.announcedMembers())
	return err
}

// announcedMembers returns the members whose version is known. In a cluster that is still forming, some have yet to
// start. They are taken to be as new as the others; one that is not stops at the snapshot, and loses nothing.
func (v View) announcedMembers() map[string]Member {
	announced := maps.Clone(v.Members)
	maps.DeleteFunc(announced, func(_ string, m Member) bool { return m.CommandVersion == 0 })
	return announced
}

// RestoreIndex returns the lowest raft index for a restore at some time, which is that time in Unix milliseconds.
// A new cluster cannot know how far the lost one went after the backup, but none writes a thousand entries a second
// for long. So no raft index is used twice, neither as a pin nor as the fence of a task.
func RestoreIndex(at time.Time) uint64 { return uint64(max(at.UnixMilli(), 0)) }

// RestoreTime returns when the last backup was restored. It lies in 1970 if none was since release 0.9.0.
func (v View) RestoreTime() time.Time { return time.UnixMilli(int64(v.Restored)).UTC() }

// ReadBackup reads what WriteBackup wrote. It fails as Machine.Restore does.
func ReadBackup(r io.Reader) (View, error) {
	m := New()
	if err := m.Restore(r); err != nil {
		return View{}, err
	}
	return m.View(), nil
}

// Replacing is the backup v as it takes the place of now, at position at, which
// is above both. The cluster's members stay, and log time does not run backward.
// The AppliedTime of now must be the time of the restore.
func (v View) Replacing(now View, at uint64) View {
	now.Inventory.Increases = now.Inventory.Increases.Since(v.AppliedIndex) // the backup has the earlier ones
	if now.follows(v) {
		v.Inventory.GPUs = maps.Clone(v.Inventory.GPUs)
		maps.DeleteFunc(v.Inventory.GPUs, func(id proto.AgentID, _ *GPU) bool { return now.Inventory.GPUs[id] == nil })
	}
	v.Restores = v.restoresAfter(now, at)
	v.AppliedIndex, v.Restored, v.Members = at, at, now.Members
	v.Inventory = v.Inventory.mergedWith(now.Inventory)
	noteLastOnline(v.Inventory.GPUs, v.AppliedTime, now)
	v.Jobs = v.Jobs.mergedWith(now.Jobs)
	v.LastBackup = now.LastBackup
	if v.AppliedTime.After(now.LastBackup) {
		v.LastBackup = v.AppliedTime
	}
	if now.AppliedTime.After(v.AppliedTime) {
		v.AppliedTime = now.AppliedTime
	}
	return v
}

// follows reports whether v is a later state of the fleet that made a backup, and has been through the backup's state.
// A GPU that only the backup has was then forgotten in between.
func (v View) follows(backup View) bool {
	isSameFleet := v.FleetID != "" && v.FleetID == backup.FleetID
	isSameRestore := v.Restored == backup.Restored || v.Restored > backup.AppliedIndex
	hasPassed := v.AppliedIndex >= backup.AppliedIndex && !v.Restores.HasLost(backup.AppliedIndex)
	return isSameFleet && isSameRestore && hasPassed
}

// AfterLosingHistory returns v as the state of a cluster whose lost members may have gone further. Nothing changes but
// that indexes and revision numbers go on as after a restore, and from leastIndex at the least.
func (v View) AfterLosingHistory(leastIndex uint64, now time.Time) View {
	if now.After(v.AppliedTime) {
		v.AppliedTime = now
	}
	at := max(leastIndex, RestoreIndex(v.AppliedTime))
	v.Restores = v.restoresAfter(v, at)
	v.AppliedIndex = at
	v.Restored = at
	return v
}

// noteLastOnline gives each online GPU of a restored inventory the last time at which it is known to have been online:
// that of the backup, unless it is online now too.
func noteLastOnline(gpus map[proto.AgentID]*GPU, backedUp time.Time, now View) {
	for id, known := range gpus {
		if !known.Online {
			continue
		}
		last := backedUp
		if present := now.Inventory.GPUs[id]; present != nil && present.Online {
			last = now.AppliedTime
		}
		if last.After(known.Seen) {
			gpu := *known
			gpu.Seen = last
			gpus[id] = &gpu
		}
	}
}
