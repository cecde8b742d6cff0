//go:build long

package mutants

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// setupVariable names the file that holds the setup.
	setupVariable = "OOMFLEET_MUTANTS_SETUP"
	// notesFile collects what the stand-in has to say, since gremlins discards its output.
	notesFile = "/notes.txt"
	// brokenRun starts a note about an error that makes the whole run invalid.
	brokenRun = "error: "
)

// The exit codes of go test, as gremlins reads them.
const (
	exitSurvived = iota
	exitCaught
	exitDoesNotCompile
)

var errDoesNotCompile = errors.New("does not compile")

// setup is what the stand-in for the go command is told.
type setup struct {
	// Folder holds gremlins, its copies of the repository and the compiled tests.
	Folder string
	// Path is the search path that has the real go command.
	Path string
	// Places are the operators of the sample.
	Places []place
	// Usual is the processor time of each package's suite without a fault.
	Usual map[string]time.Duration
}

// actAsGo answers the three commands that gremlins runs, and returns the exit code.
func actAsGo(args []string) (code int) {
	var s setup
	text, err := os.ReadFile(os.Getenv(setupVariable))
	err = errors.Join(err, json.Unmarshal(text, &s), os.Setenv("PATH", s.Path))
	switch flag := slices.Index(args, "-coverprofile"); {
	case err != nil || args[0] == "mod": // modules are downloaded when a build needs them
	case flag >= 0:
		err = s.writeCoverage(args[flag+1])
	default:
		code, err = s.testFault(strings.TrimPrefix(args[len(args)-1], module))
	}
	if err != nil {
		s.note(brokenRun + err.Error())
	}
	return code
}

// writeCoverage declares exactly the sample as covered, so that gremlins plants no other fault.
func (s setup) writeCoverage(file string) error {
	profile := []byte("mode: set\n")
	for _, p := range s.Places {
		profile = fmt.Appendf(profile, "%s:%d.%d,%[2]d.%[3]d 1 1\n", module+p.File, p.Line, p.Column)
	}
	return os.WriteFile(file, profile, 0o600)
}

// testFault runs a package's suites in the current copy of the repository, until one fails.
func (s setup) testFault(pkg string) (code int, err error) {
	for _, tests := range listSuites(pkg) {
		r, err := s.runSuite(".", tests, 3*s.Usual[tests.Package]+3*time.Second)
		switch {
		case errors.Is(err, errDoesNotCompile):
			return exitDoesNotCompile, nil
		case err != nil:
			return exitSurvived, err
		case r.outcome == failed:
			return exitCaught, nil
		case r.outcome == undecided:
			s.note("a fault in " + pkg + " counts as a survivor, because the tests of " + tests.Package + " hung or were killed")
			return exitSurvived, nil
		}
	}
	return exitSurvived, nil
}

// runSuite compiles a suite and runs it with a limit on its processor time.
func (s setup) runSuite(repository string, tests suite, limit time.Duration) (result, error) {
	program := fmt.Sprintf("%s/%d.test", s.Folder, os.Getpid())
	defer os.Remove(program)
	build := exec.Command("go", "test", "-c", "-vet=off", "-o", program, "./"+tests.Package)
	build.Dir = repository
	if output, err := build.CombinedOutput(); err != nil {
		if strings.Contains(string(output), ".go:") {
			err = errDoesNotCompile
		}
		return result{}, fmt.Errorf("%w\n%s", err, output)
	}
	repository, err := filepath.Abs(repository)
	if err != nil {
		return result{}, err
	}
	return runConfined(confinement{Visible: []string{s.Folder, repository}, Folder: filepath.Join(repository, tests.Package), ProcessorTime: limit,
		Command: []string{program, "-test.failfast", "-test.run=" + tests.Run}})
}

func (s setup) note(text string) {
	file, err := os.OpenFile(s.Folder+notesFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		panic(err)
	}
	defer file.Close()
	fmt.Fprintln(file, text)
}
