package jobspec

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// commandOf returns the words that start an answer's job: its swept command at this size, or else a stand-in.
func commandOf(r answer.Recommendation) []string {
	text, isCommand := r.Command()
	if !isCommand {
		return []string{"python", "job.py"}
	}
	job := proto.Workload{Name: r.Workload, Params: r.Params}
	return splitCommand(text).For(proto.Cell{Workload: job, SeqLen: r.SeqLen, Batch: r.Batch, ChunkSize: r.ChunkSize})
}

// splitCommand undoes proto.Command.String. The text comes from an agent or an import, so its words are quoted anew
// before a shell gets them.
func splitCommand(text string) (words proto.Command) {
	var word strings.Builder
	var isQuoted, isEscaped bool
	for _, r := range text {
		switch {
		case isEscaped:
			word.WriteRune(r)
			isEscaped = false
		case r == '\'':
			isQuoted = !isQuoted
		case r == '\\' && !isQuoted:
			isEscaped = true
		case r == ' ' && !isQuoted:
			words = append(words, word.String())
			word.Reset()
		default:
			word.WriteRune(r)
		}
	}
	return append(words, word.String())
}
