package commandline_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/test/paramtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestSplitUndoesQuoting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.StringOf(rapid.RuneFrom([]rune(`a '"\$;{é`)))
		words := rapid.SliceOfN(word, 1, 4).Draw(t, "words")
		if got := commandline.Split(proto.Command(words).String()); !slices.Equal(got, words) {
			t.Fatalf("got %q from %q", got, words)
		}
	})
}

func TestValuesAsPeopleWriteThem(t *testing.T) {
	longest := strings.Repeat("a", 96) + "/" + strings.Repeat("b", 96)
	for _, value := range []string{"openai-community/gpt2", "timm/resnet18.a1_in1k", "configs/train/base.yaml", longest,
		"-1", "-0.5", "-.5", "-1e-4", "1e+3", "a..b"} {
		if err := commandline.CheckValue(value); err != nil {
			t.Error(err)
		}
	}
	for _, value := range []string{"", "-", "-a", "--1", "-1a", "-1/a", "-inf", "/a", "a/", "a//b", "..", "../a",
		"a/..", "a/../b", "./a", "~/a", "a/-b", "a b", "a\n", "a=b", "+a", "@file", longest + "/12345678"} {
		if commandline.CheckValue(value) == nil {
			t.Errorf("%q is accepted", value)
		}
	}
}

func TestFill(t *testing.T) {
	values := map[string]string{"on": "True", "off": "false", "n": "-1", "a.b": "c/d", "8bit": "true", "word": "yes"}
	for argument, want := range map[string]string{
		"{--on}": "--on", "{-on}": "-on", "{--8bit}": "--8bit", "{--off}": "left out", "": "",
		"run {--off} {--on}; end": "run  --on; end",
		"--x={off}":               "--x=false",
		"a.b={a.b}":               "a.b=c/d",
		"{n}":                     "-1",
		"--x={n}y":                "--x=-1y",
		"run '{n}' x":             "run '-1' x",
	} {
		got, isPresent := commandline.Fill(argument, values)
		if !isPresent {
			got = "left out"
		}
		if got != want {
			t.Errorf("%q gives %q, want %q", argument, got, want)
		}
	}
	for _, argument := range []string{"{--word}", "{--unset}", "x{--on}", "awk '{--on}'", "${a.b}", "{x.shape}", "a{2}",
		"{--on,--off}", "{n}x", "run {n}.txt"} {
		if got, _ := commandline.Fill(argument, values); got != argument {
			t.Errorf("%q gives %q", argument, got)
		}
	}
}

// Whatever two values are, the command is refused or gets each as part of one word, with or without a shell.
func TestAValueStaysText(t *testing.T) {
	forms := []string{"{a}", "{a}{b}", "{a}/{b}", "{a}.{b}", "./{a}", "data/.{a}", "{a}x{seq_len}", "--name={a}"}
	rapid.Check(t, func(t *rapid.T) {
		form := rapid.SampledFrom(forms).Draw(t, "form")
		params := map[string]string{"on": rapid.SampledFrom([]string{"true", "false"}).Draw(t, "on")}
		for _, p := range commandline.Find(form) {
			if !proto.IsReservedParam(p.Name) {
				params[p.Name] = paramtest.Text().Draw(t, p.Name)
			}
		}
		direct := proto.Command{"printf", `%s\n`, form, "{--on}"}
		job := proto.Workload{Name: "job", Params: params}
		cell := proto.Cell{SeqLen: 8, Workload: job.WithCommand(direct.String())}
		got := direct.For(cell)[2:]
		if cell.Workload.CheckCommandParams() != nil {
			if len(commandline.Find(got[0])) == 0 {
				t.Fatalf("a refused value was filled in: %q", got)
			}
			return
		}
		want := []string{strings.NewReplacer("{a}", params["a"], "{b}", params["b"], "{seq_len}", "8").Replace(form)}
		if params["on"] == "true" {
			want = append(want, "--on")
		}
		script := proto.Command{"sh", "-c", `printf '%s\n' ` + form + " {--on}"}.For(cell)
		out, err := exec.Command(script[0], script[1:]...).Output()
		if err != nil || !slices.Equal(got, want) || string(out) != strings.Join(want, "\n")+"\n" {
			t.Fatalf("got %q, and %q through a shell, want %q: %v", got, out, want, err)
		}
		checkHarmless(t, strings.TrimPrefix(got[0], "--name="), form[0] == '-')
	})
}

// checkHarmless fails if a word is a path that leaves its folder, or looks like an option where none stands before it.
func checkHarmless(t *rapid.T, word string, followsOption bool) {
	if !filepath.IsLocal(word) || slices.Contains(strings.Split(word, "/"), "..") {
		t.Fatalf("%q leaves the folder", word)
	}
	_, notNumber := strconv.ParseFloat(word, 64)
	if word[0] == '-' && !followsOption && notNumber != nil {
		t.Fatalf("%q is an option", word)
	}
}
