package measure

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// parseVouched returns the values of --vouch with absolute paths.
func parseVouched(values []string) ([]string, error) {
	var lines []string
	for _, value := range values {
		colon := strings.LastIndexByte(value, ':')
		number, err := strconv.Atoi(value[colon+1:])
		isLine := colon > 0 && err == nil && number > 0
		if !isLine || strings.Contains(value, "\n") {
			return nil, exitcode.Usagef("--vouch is %q, and must be FILE:LINE, like train.py:42", value)
		}
		path, err := findSource(value[:colon], number)
		if err != nil {
			return nil, exitcode.Usagef("--vouch: %w; make the dry run without it, and use a line that it names", err)
		}
		line := path + ":" + strconv.Itoa(number)
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines, nil
}

// findSource returns the absolute path of a file that has code at the line with this number.
func findSource(file string, number int) (string, error) {
	if file == "<string>" { // the code of python -c
		return file, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	lines := slices.Collect(strings.Lines(string(text)))
	if number > len(lines) {
		return "", fmt.Errorf("%s has %s, so there is no line %d", file, lists.Counted(len(lines), "line"), number)
	}
	code := strings.TrimSpace(lines[number-1])
	if code == "" || strings.HasPrefix(code, "#") {
		return "", fmt.Errorf("%s:%d is empty or a comment", file, number)
	}
	return filepath.Abs(file)
}

// listGivenFlags returns the flags of a command line, as words that can be given again.
func listGivenFlags(c *cobra.Command) []string {
	var words []string
	c.Flags().Visit(func(f *pflag.Flag) {
		switch list, isList := f.Value.(pflag.SliceValue); {
		case isList:
			for _, value := range list.GetSlice() {
				words = append(words, "--"+f.Name, value)
			}
		case f.NoOptDefVal == "":
			words = append(words, "--"+f.Name, f.Value.String())
		case f.NoOptDefVal == f.Value.String():
			words = append(words, "--"+f.Name)
		}
	})
	return words
}

// repeatCommand returns the command that made this measurement, vouching also for these lines.
func (s screen) repeatCommand(vouched ...string) string {
	words := append([]string{"fleetctl", "measure"}, s.givenFlags...)
	for _, line := range vouched {
		words = append(words, "--vouch", line)
	}
	return jobspec.QuoteCommand(words...) + " -- " + jobspec.QuoteCommand(s.job.Command...)
}
