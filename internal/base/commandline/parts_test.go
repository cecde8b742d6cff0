package commandline_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
)

func TestWhatASweepRuns(t *testing.T) {
	for text, want := range map[string]string{
		"python a.py --n 3":                                   "python a.py --n 3",
		"python a.py --n 3 sweep: --limit 2 --pad":            "python a.py --n 3 --limit 2 --pad",
		"python a.py --out real --n 3 sweep: --out {scratch}": "python a.py --out {scratch} --n 3",
		"python a.py --max_steps=900 sweep: --max-steps 5":    "python a.py --max-steps 5",
		"python a.py run.dir=real lr=1 sweep: ++run.dir=x":    "python a.py ++run.dir=x lr=1",
		"python a.py --set a=1 --set b=2 sweep: --set b=5":    "python a.py --set a=1 --set b=5",
		"python a.py --set a=1 sweep: --set b=5":              "python a.py --set a=1 --set b=5",
		"python a.py --n 3 {--fp16} sweep: --n 1":             "python a.py --n 1 {--fp16}",
		"python a.py --offset -3 sweep: --offset -1":          "python a.py --offset -1",
		"python a.py --n 3 sweep: --n 1 --n 2":                "python a.py --n 1 --n 2",

		// These leave it open which words are the flag's.
		"python a.py --n 3 in.txt sweep: --n 1": "python a.py --n 3 in.txt --n 1",
		"python a.py --x a --x b sweep: --x c":  "python a.py --x a --x b --x c",

		// What comes before the job's own arguments stays.
		"python -m app.train sweep: -m 5":    "python -m app.train -m 5",
		"python -c code sweep: -c short":     "python -c code -c short",
		"env n=1 python a.py sweep: n=2":     "env n=1 python a.py n=2",
		"./train --steps 9 sweep: --steps 5": "./train --steps 5",
	} {
		if got := strings.Join(commandline.SplitParts(commandline.Split(text)).Swept(), " "); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestPartsThatASweepMustNotRun(t *testing.T) {
	for text, want := range map[string]string{
		"python a.py --output real":                                   "",
		"python a.py --output real sweep: --output {scratch}/o":       "",
		"python a.py --output-dir {scratch} sweep: --limit 2":         "",
		"python a.py --output json sweep: --output json --limit 2":    "",
		"python a.py --output-format json --dropout 1 sweep: --quick": "",
		"python a.py --save false --out /dev/null sweep: --quick":     "",
		"python a.py {n} --out o-{n} sweep: --out {scratch}":          "",
		`sh -c 'python a.py "$@"' sh sweep: --limit 2`:                "",

		"python a.py sweep:":                                     "would run the real job",
		"python a.py --n 3 sweep: --n=3":                         "would run the real job",
		"sh -c 'python a.py' sweep: --limit 2":                   "would not get the arguments",
		`bash -lc 'python a.py "$@"' sweep: --quick`:             "would not get the arguments",
		"python a.py sweep: --a sweep: --b":                      "twice",
		"python a.py --output v.npy sweep: --limit 2":            "real job's output, --output v.npy",
		"python a.py --output_dir=o sweep: --log {scratch}":      "real job's output, --output_dir=o",
		"python a.py train.save_dir=o sweep: steps=5":            "real job's output",
		`sh -c 'python a.py -o real "$@"' sh sweep: --limit 2`:   "real job's output, -o real",
		"python a.py --tokens {tokens} sweep: --tokens 4":        "replace {tokens}",
		"python a.py --batch={batch} sweep: --batch 1 --limit 2": "replace {batch}",
	} {
		err := commandline.CheckParts(commandline.Split(text))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParts(f *testing.F) {
	f.Add("python a.py --out real a=1 {--x} sweep: --out={scratch} --set a=2")
	f.Add("sh -c sweep: -c")
	f.Fuzz(func(t *testing.T, text string) {
		words := commandline.Split(text)
		commandline.CheckParts(words) //nolint:errcheck // it only must not panic
		parts := commandline.SplitParts(words)
		swept := parts.Swept()
		for _, word := range parts.Sweep {
			if !slices.Contains(swept, word) {
				t.Errorf("%q lacks %q", swept, word)
			}
		}
	})
}
