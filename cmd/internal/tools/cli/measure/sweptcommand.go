package measure

import (
	"maps"
	"os"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// checkCommand refuses a command that an answer is known not to hold for: the job's own with larger sizes than were
// asked about, and any but the job's own if the job's memory rises with its steps. One that only writes samples
// may train for longer. hasOneBatch says that the question names a batch size, and not a number of tokens.
func checkCommand(r answer.Recommendation, command []string, hasOneBatch bool) error {
	text, isCommand := r.Command()
	if !isCommand {
		return nil
	}
	own := proto.Command(commandline.Split(text)).Real()
	params, err := lowerLimits(r, own, command)
	if err != nil {
		return err
	}

	swept := commandline.ParseTemplate(fillParams(own, params))
	given, isSweptScript := swept.FindIn(command)
	if err := checkSizes(r, swept, given, hasOneBatch); err != nil {
		return err
	}
	why := "its memory rises with each step or token, so its cap holds only for the command that the agents have"
	switch warnings := r.WarningList(); {
	case warnings.Has(warning.RisesWithSteps):
	case warnings.Has(warning.WritesSamples):
		why = "its memory rises with each token that it writes, so its cap holds only for the command that the " +
			"agents have, with any --max_steps or --epochs"
		swept = swept.WithoutTrainingLength()
		given = given.WithoutTrainingLength()
	default:
		return nil
	}
	change := "it does not run " + swept.Script
	if isSweptScript {
		change = swept.DescribeChange(given, exists)
	}
	if change == "" {
		return nil
	}
	return exitcode.Usagef("the job was not started: %s (%s), and this one differs: %s. Give the agents the command "+
		"that you run, with the arguments that shorten it in its sweep part, and sweep that",
		why, cli.OneLine(own.String()), cli.OneLine(change))
}

// fillParams leaves the placeholders of the sizes and of the scratch folder as they are.
func fillParams(words []string, params map[string]string) (filled []string) {
	values := maps.Clone(params)
	maps.DeleteFunc(values, func(name, _ string) bool { return proto.IsReservedParam(name) })
	for _, word := range words {
		if text, isPresent := commandline.Fill(word, values); isPresent {
			filled = append(filled, text)
		}
	}
	return filled
}

func checkSizes(r answer.Recommendation, swept, given commandline.Call, hasOneBatch bool) error {
	const form = "the job was not started: its command has %s %d, but the cap is for %d; ask with %s %[2]d"
	if length := slices.Max(append(swept.ReadNumbers(given, "seq_len"), 0)); length > r.SeqLen {
		return exitcode.Usagef(form, "the length", length, r.SeqLen, "--seq-len")
	}
	if batch := slices.Max(append(swept.ReadNumbers(given, "batch"), 0)); batch > r.Batch && hasOneBatch {
		return exitcode.Usagef(form, "the batch size", batch, r.Batch, "--batch")
	}
	for _, chunk := range swept.ReadNumbers(given, "chunk_size") {
		if r.ChunkSize > 0 && (chunk == 0 || chunk > r.ChunkSize) { // 0 is no chunks
			return exitcode.Usagef(form, "the chunk size", chunk, r.ChunkSize, "--chunk-size")
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
