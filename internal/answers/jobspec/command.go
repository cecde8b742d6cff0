package jobspec

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/proto"
)

// commandOf returns the words that start an answer's job: its real command at this size, or else a stand-in.
func commandOf(r answer.Recommendation) []string {
	text, isCommand := r.Command()
	if !isCommand {
		return []string{"python", "job.py"}
	}
	job := proto.Workload{Name: r.Workload, Params: r.Params}
	words := proto.Command(commandline.Split(text)).Real()
	words = words.For(proto.Cell{Workload: job, SeqLen: r.SeqLen, Batch: r.Batch, ChunkSize: r.ChunkSize})
	if folder := outputFolderOf(r); folder != "" {
		return words.WithScratch(folder)
	}
	return words
}

// outputFolderOf returns the folder that takes the place of {scratch} in a real run, or "" if the real job has none.
// Each size has its own, so that one does not resume from another.
func outputFolderOf(r answer.Recommendation) string {
	text, isCommand := r.Command()
	if !isCommand {
		return ""
	}
	job := proto.Workload{Name: r.Workload, Params: r.Params}
	if !job.WithCommand(proto.Command(commandline.Split(text)).Real().String()).NeedsScratch() {
		return ""
	}
	return fmt.Sprintf("%s-output-L%d-B%d", r.Workload, r.SeqLen, r.Batch)
}

// RemarkOnRun returns what to say beside RunCommand, or "". A command in one part may have been shortened for its
// sweep, and whoever pastes it would then run only a part of the job.
func RemarkOnRun(r answer.Recommendation) string {
	job := proto.Workload{Name: r.Workload, Params: r.Params}
	if !r.IsCommand() || job.HasSweepArguments() {
		return ""
	}
	return "that is the command as it was swept, with anything that shortens the job"
}

// PrepareRun returns what must stand before RunCommand in a shell's line. It is empty for most jobs.
func PrepareRun(r answer.Recommendation) string {
	folder := outputFolderOf(r)
	if folder == "" {
		return ""
	}
	return QuoteCommand("mkdir", "-p", folder) + " && "
}
