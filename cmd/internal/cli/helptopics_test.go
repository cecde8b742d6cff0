package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestHelpShowsASwitchWithoutValues(t *testing.T) {
	root := &cobra.Command{Use: "root"}
	root.PersistentFlags().Bool("json", false, "print JSON")
	child := &cobra.Command{Use: "child", Run: func(*cobra.Command, []string) {}}
	child.Flags().BoolP("wait", "w", true, "wait for the end")
	child.Flags().Int("n", 0, "how many")
	child.Flags().Bool("secret", false, "not shown")
	child.Flag("secret").Hidden = true
	root.AddCommand(child)
	wrapFlagHelp(root)

	const want = `Flags:
      --n int   how many
  -w, --wait    wait for the end (default true)

Global Flags:
      --json   print JSON
`
	if got := child.UsageString(); !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
