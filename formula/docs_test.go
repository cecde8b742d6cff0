package formula_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/formula"
)

// printReserve has the lines that docs/coefficients.md shows, so that they must compile.
func printReserve(ctx context.Context) error {
	query := formula.Query{Workload: "esmfold", GPU: "H200", Driver: "all", Target: formula.Reserve}
	f, err := formula.Client{}.Fetch(ctx, query)
	if err != nil {
		return err
	}
	reserve, err := f.Bytes(300, 1)
	if err != nil {
		return err
	}
	fmt.Println(reserve)
	return nil
}

func Example_printReserve() {
	if err := printReserve(context.Background()); err != nil {
		fmt.Println(err)
	}
}

func TestManualShowsCodeThatCompiles(t *testing.T) {
	page, err := os.ReadFile("../docs/coefficients.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("docs_test.go")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(page)
	unindented := strings.ReplaceAll(string(source), "\n\t", "\n")
	if block == nil || !strings.Contains(unindented, string(block[1])) {
		t.Errorf("docs/coefficients.md shows other lines than printReserve: %s", block)
	}
}
