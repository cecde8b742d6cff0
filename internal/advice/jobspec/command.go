package jobspec

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/proto"
)

// commandOf returns the words that start an answer's job: its swept command at this size, or else a stand-in.
func commandOf(r answer.Recommendation) []string {
	text, isCommand := r.Command()
	if !isCommand {
		return []string{"python", "job.py"}
	}
	job := proto.Workload{Name: r.Workload, Params: r.Params}
	words := proto.Command(commandline.Split(text))
	return words.For(proto.Cell{Workload: job, SeqLen: r.SeqLen, Batch: r.Batch, ChunkSize: r.ChunkSize})
}
