// Package agent owns the service that works for one card: it announces itself,
// pulls tasks of its own stack, runs each through a prober, and carries trace
// and result home. It refuses to judge what it saw (package outcome names the
// outcome) and to know how a run is made (a Prober does).
//
// The order is what makes a crash harmless: a finished run goes into the outbox
// on disk, its trace into the store, its result into the queue; only then is
// the task acked and the outbox emptied. Before it takes work an agent delivers
// what lies in the outbox, its own or an earlier agent's, and while something
// there cannot be delivered it stays in quarantine and says why. It gives the task
// back then, so that another agent can run it (deliver.go). The registry
// takes the first result under a task's fence, so that anything may happen twice.
//
// An agent that died during a run reports it as lost when it is started again (lostrun.go).
//
// After a run that was a fault of its own an agent is suspect: it takes no task
// until its card passes a check (Agent.clear).
//
// Between tasks, an agent measures its baseline (baseline.go): at the start, after a change of
// stack or card, once a day, and when a run finds another context.
//
// Coordinators may also send a task to this very GPU, which goes before the queue's
// tasks, or set the agent aside from the queue for a while (orders).
//
// Coordinators name the files and packages of each job, and the agent announces which copy it has (jobs.go). It leaves
// the tasks of other versions to other agents, and a run during which the job was edited does not count (edits.go).
//
// An agent that shares its GPU watches who else uses it (sharing.go, busy.go), ends
// its run for them, and waits until they have gone.
//
// Start reading at Agent.Run (loop.go), then Agent.work.
package agent
