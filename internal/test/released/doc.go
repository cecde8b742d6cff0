// Package released tests that what users have stored with any release opens whole. It has nothing but tests.
//
// Each archive in testdata is named after a release, and comes from a fleet of that release with simulated GPUs:
//
//   - coordinator/ is a coordinator's data folder, with its raft log and snapshots.
//   - state.jsonl is the registry that this folder holds, as View.WriteSnapshot writes it. It was written by the
//     release itself or, for those before 0.14.0, by 0.14.0.
//   - backups/ has files from `fleetctl cluster backup`.
//   - store/ has the memory models of the fleet's trace store, and in some archives one of its traces.
//   - models/ has loose files of memory models, if their format had changed.
//
// An archive never changes. A release with a new stored format adds one, without the fleet's keys and log files.
package released
