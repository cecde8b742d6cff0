//go:build long

package fleetbench

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// BenchmarkPlan compares fleetctl plan, folder included, with the other build's
// quota recommend --lengths on 5,000 proteins: make bench-plan.
func BenchmarkPlan(b *testing.B) {
	if *fleetctl == "" || *beside == "" {
		b.Fatal("name both programs: make bench-plan BESIDE=COMMIT")
	}
	baseline, _ := measureCommand(b, *beside, "quota", "recommend", "--chunk-size=64", "--lengths", writeProteins(b, 5000))
	fmt.Printf("quota recommend --lengths, 5000 proteins: %.2f processor-seconds\n", baseline)
	for _, n := range []int{5000, 500_000} {
		seconds, mib := measureCommand(b, *fleetctl, "plan", writeProteins(b, n), "--gpu=RTX 5090", "--cards=2", "--json", "-o", b.TempDir())
		fmt.Printf("plan, %d proteins: %.2f processor-seconds (%.2f of that), %d MiB\n", n, seconds, seconds/baseline, mib)
	}
}

// writeProteins writes a FASTA file with log-normal lengths from 40 to 2,500.
func writeProteins(b *testing.B, n int) string {
	file, err := os.Create(filepath.Join(b.TempDir(), "proteins.fasta"))
	if err != nil {
		b.Fatal(err)
	}
	out, draw, residues := bufio.NewWriter(file), rand.New(rand.NewPCG(1, 1)), strings.Repeat("MKTAYIAKQR", 250)
	for n > 0 {
		if length := int(math.Exp(5.77 + 0.7*draw.NormFloat64())); length >= 40 && length <= len(residues) {
			fmt.Fprintf(out, ">sp|P%06d|X%[1]d a protein\n%s\n", n, residues[:length])
			n--
		}
	}
	if err := errors.Join(out.Flush(), file.Close()); err != nil {
		b.Fatal(err)
	}
	return file.Name()
}

func measureCommand(b *testing.B, program string, args ...string) (cpuSeconds float64, peakMiB int64) {
	cmd := exec.CommandContext(b.Context(), program, append(args, "--server=none")...)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil && cmd.ProcessState.ExitCode() != 3 { // 3: some proteins do not fit
		b.Fatal(err)
	}
	return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss >> 10
}
