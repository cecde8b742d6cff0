//go:build long

package mutants

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	gremlins = "github.com/go-gremlins/gremlins/cmd/gremlins@v0.6.0"
	module   = "github.com/oomfleet/oomfleet/"
	root     = "../../../"
)

var (
	seed       = flag.Uint64("seed", 1, "the seed of the sample")
	sampleSize = flag.Int("faults", 0, "how many faults to draw; 0 is all")
	only       = flag.String("only", "", "plant faults only in files whose path has this text")
)

// place is the position of an operator, which has one or two faults.
type place struct {
	File         string
	Line, Column int
}

// fault is an entry of gremlins' report.
type fault struct {
	place
	Type, Status string
}

func TestMain(m *testing.M) {
	switch path.Base(os.Args[0]) {
	case "go":
		os.Setenv("GOGC", "400") // as in .ci/env; only gremlins needs the low value
		os.Exit(actAsGo(os.Args[1:]))
	case confinerName:
		os.Exit(confine(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// BenchmarkMutants is a benchmark only so that `make test-long` does not run it.
func BenchmarkMutants(b *testing.B) {
	s := setup{Folder: b.TempDir(), Path: os.Getenv("PATH"), Usual: map[string]time.Duration{}}
	program, err := os.Executable()
	install := exec.Command("go", "install", gremlins)
	install.Env, install.Stderr = append(os.Environ(), "GOBIN="+s.Folder), os.Stderr
	if err := errors.Join(err, install.Run(), os.Symlink(program, s.Folder+"/go")); err != nil {
		b.Fatal(err)
	}
	all := slices.DeleteFunc(s.runGremlins(b), func(f fault) bool { return !targets.MatchString(f.File) || !strings.Contains(f.File, *only) })
	var drawn int
	s.Places, drawn = draw(all, cmp.Or(*sampleSize, len(all)))
	fmt.Printf("drew %d of %d faults with seed %d\n", drawn, len(all), *seed)
	s.runWithoutFaults(b)
	tried := slices.DeleteFunc(s.runGremlins(b), func(f fault) bool { return f.Status == "NOT COVERED" })
	notes, _ := os.ReadFile(s.Folder + notesFile) // most runs have none
	fmt.Print(string(notes))
	if len(tried) != drawn || strings.Contains(string(notes), brokenRun) {
		b.Fatalf("the run is not valid: gremlins tried %d of %d faults, and any errors are above", len(tried), drawn)
	}
	caught, compiled := report(tried)
	if fewest := fewestCaught(compiled, drawn < len(all)); compiled == 0 || caught < fewest {
		b.Fatalf("the tests must catch at least %d of these %d faults; add tests for those that survived", fewest, compiled)
	}
}

// draw picks operators at random until they have so many faults.
func draw(all []fault, size int) (places []place, faults int) {
	counts := map[place]int{}
	for _, f := range all {
		if counts[f.place]++; counts[f.place] == 1 {
			places = append(places, f.place)
		}
	}
	rand.New(rand.NewPCG(*seed, 0)).Shuffle(len(places), func(i, j int) { places[i], places[j] = places[j], places[i] })
	for i, p := range places {
		if faults += counts[p]; faults >= size {
			return places[:i+1], faults
		}
	}
	return places, faults
}

// runWithoutFaults makes sure that the suites pass, and notes their processor time.
func (s setup) runWithoutFaults(b *testing.B) {
	for _, p := range s.Places {
		for _, tests := range listSuites(path.Dir(p.File)) {
			if _, known := s.Usual[tests.Package]; known {
				continue
			}
			r, err := s.runSuite(root, tests, 5*time.Minute)
			if err != nil || r.outcome != passed {
				b.Fatalf("the tests of %s do not pass without a fault: %v\n%s", tests.Package, err, r.output)
			}
			s.Usual[tests.Package] = r.processorTime
		}
	}
}

// runGremlins tries the faults at s.Places, and returns every fault of the repository in order.
func (s setup) runGremlins(b *testing.B) (faults []fault) {
	settings, err := json.Marshal(s)
	// Every inverted negative is also an arithmetic fault. The coefficient switches off gremlins' own time limit.
	cmd := exec.Command(s.Folder+"/gremlins", "unleash", "--invert-negatives=false", "--timeout-coefficient=10000000",
		"--output-statuses=lkt", "--output="+s.Folder+"/report.json")
	// Gremlins copies the whole clone and leaves closing the files to the garbage collector, so that must run often.
	cmd.Dir, cmd.Env = root, append(os.Environ(), "GOGC=5", "PATH="+s.Folder+":"+s.Path, "TMPDIR="+s.Folder, setupVariable+"="+s.Folder+"/setup.json")
	if err := errors.Join(err, os.WriteFile(s.Folder+"/setup.json", settings, 0o600)); err != nil {
		b.Fatal(err)
	}
	output, failure := cmd.CombinedOutput()
	text, err := os.ReadFile(s.Folder + "/report.json")
	var result struct {
		Files []struct {
			Name      string `json:"file_name"`
			Mutations []fault
		}
	}
	if err := errors.Join(failure, err, json.Unmarshal(text, &result)); err != nil {
		b.Fatalf("gremlins: %v\n%s", err, output)
	}
	for _, file := range result.Files {
		for _, f := range file.Mutations {
			f.File = file.Name
			faults = append(faults, f)
		}
	}
	slices.SortFunc(faults, func(a, b fault) int {
		return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line, a.Column-b.Column, cmp.Compare(a.Type, b.Type))
	})
	return faults
}

// report prints the faults that survived, and the share of each kind that was caught.
func report(faults []fault) (caught, compiled int) {
	caughtOf, compiledOf := map[string]int{}, map[string]int{}
	for _, f := range faults {
		if f.Status == "NOT VIABLE" {
			continue
		}
		compiled++
		compiledOf[f.Type]++
		if f.Status == "KILLED" {
			caught++
			caughtOf[f.Type]++
		} else {
			fmt.Printf("survived: %s:%d:%d %s\n", f.File, f.Line, f.Column, f.Type)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(compiledOf)) {
		fmt.Printf("%-22s %4d of %4d caught\n", kind, caughtOf[kind], compiledOf[kind])
	}
	fmt.Printf("caught %d of %d faults (%.1f %%); %d more did not compile\n", caught, compiled, 100*float64(caught)/float64(compiled), len(faults)-compiled)
	return caught, compiled
}
