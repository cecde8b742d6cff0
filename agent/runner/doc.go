// Package runner owns the line protocol between an agent and its runner, the
// process that really runs a workload, and holds the Python runner itself
// (runner.py and its modules). It refuses to start a process or to judge what an event
// means: package agent/child runs runners, package agent/sim is the simulated one.
//
// A CUDA context that has failed once is not to be trusted, so each run has a fresh
// process. Most of what goes wrong in a fleet goes wrong around that process, so the
// simulated GPU is a runner too, behind the same protocol, and not a Go interface.
//
// # Protocol
//
// An agent writes one Request a line to the runner's stdin, as JSON:
//
//	run   id, workload, seq_len, batch, chunk_size, env, quota_kind, quota_bytes (0 = none), record, steps,
//	      command (see Command), journal, launcher, new_interpreter
//	kill  id: end this run's whole process group with SIGKILL
//	exit  end of work; closing stdin means the same
//
// and reads one Event a line from the runner's file descriptor 3; stdout and stderr are
// free text, of which the agent keeps the end:
//
//	hello    protocol (1), pid, python, torch, transformers, cuda, quota_kinds, starts_cuda;
//	         a simulated runner adds simulated, gpu, driver, uuid, total_bytes
//	started  id, pid of the run's process
//	phase    id, phase (start, load, forward, compare, done), meters (as in proto.Meters, all optional)
//	trace    id, actions (a letter each: a alloc, r free_requested, f free_completed,
//	         s segment_alloc, x segment_free, m segment_map, u segment_unmap, o oom, p snapshot),
//	         addr, size, stream, time_us: arrays of one length, 20,000 rows an event at most
//	pools    id, rows, segments: after the trace, what of it lies in private pools
//	done     id, meters, output_finite, settings, dtypes, seconds, trace_truncated, compared
//	failed   id, phase, exception, message, traceback, meters, settings, seconds, bad_cell
//	exited   id, code or signal, processor_seconds: always the last event of a run
//	fault    id or none, message: the runner itself cannot work; one sentence that says what to do
//	         no_device is true if torch finds no GPU
//
// A trace has a second, packed form, which both runners of this project write: the word
// trace, then id, actions and the columns in the order above, each behind one space. The
// id is base64; a column is base64 of its 64-bit little-endian numbers, or empty for zeros.
//
// Traces come before done or failed. A line of neither form, longer than 16 MiB or
// of an unknown event ends the runner, which is started again, and makes the run an
// agent fault. Integers are plain JSON numbers; addresses are unsigned 64-bit. An agent
// brings its runner along and meets no older one, so a new field is no new protocol.
//
// # What is in force when
//
// The Python runner imports torch once, never touches CUDA itself, and forks a child for
// each run. PYTORCH_CUDA_ALLOC_CONF, CUBLAS_WORKSPACE_CONFIG and CUDA_MODULE_LOADING are
// read when CUDA starts, so they are set in the child. Any other variable may be read when a
// library is imported, as backend:cudaMallocAsync is: such a run gets a new interpreter, as does
// one with a launcher (see ReadAtImport). A job's warm interpreter is a second runner, which has
// imported that job's packages in the place of the built-in workloads' (see BecomeWarmOption).
//
// A fork of a process that has started CUDA's driver cannot use it. So the runner and a warm
// interpreter both stop before the first import that starts it, and leave that to each fork.
// If Python starts it before any import, each run gets a new interpreter.
//
// The process's fraction is one that torch truncates to the quota's exact bytes; of a quota
// above what torch counts it is 1, since NVML shows more memory than torch does.
//
// A recording has the company that its cell's probes will have: beside a ballast for a
// device quota, as a client of MPS beside another one for a process quota. A driver
// charges what processes share to the first of them, so the context of one run differs by
// 3 to 10 MiB with who else is there.
//
// # Reference runs
//
// A kernel whose 32-bit indices overflow gives finite nonsense, and ESMFold is known to
// do so above length 1,024 unless it runs in chunks (facebookresearch/esm, issue 641). So
// a workload may name a cheaper way to the same output. It runs in the same process, which
// has the same weights and input, after meters and trace are taken, without the
// allocator's cap. The measure is the sum of absolute differences over the reference's
// absolute sum: rounding that tips a few values into another bin hardly moves it.
//
// # On a virtual GPU
//
// With VirtualOption in its environment the runner measures memory alone. It makes no
// reference run and no timing pass, leaves output_finite null, and offers no process quota.
//
// Start reading at Request, then Event.
package runner

// VirtualOption is the environment entry that tells the Python runner that its GPU is virtual.
const VirtualOption = "OOMFLEET_VIRTUAL_AGENT=1"

// SharedOption, followed by a path, is the environment entry that tells the Python runner that
// other processes may need its GPU. It then stops its MPS server after each run, and a run
// keeps writing to that file how many bytes of the GPU are in use outside its allocator.
const SharedOption = "OOMFLEET_SHARED_GPU="

// InspectOption makes the Python runner print what its torch is, as one line of JSON, and exit.
const InspectOption = "--inspect"

// BecomeWarmOption makes the Python runner a job's warm interpreter. It is followed by a Request as JSON, of which Env,
// Journal, Launcher and Command count, and by the file of a plan. The command is the interpreter with its options.
const BecomeWarmOption = "--become-warm"
