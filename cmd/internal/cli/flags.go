package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// flagNames makes every command take names typed as the API and the documents write them: --seq_len is --seq-len.
// The manual calls the allocator's quota its cap, so --cap and --quota stand for each other.
func flagNames(flags *pflag.FlagSet, name string) pflag.NormalizedName {
	switch {
	case name != "cap" && name != "quota":
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	case flags.Name() == "run" || flags.Name() == "measure": // which set no other kind of quota
		return "cap"
	}
	return "quota"
}

// decimal is a whole number whose leading zeros mean nothing, as in 0512; pflag
// takes them for an octal one.
type decimal struct{ pflag.Value }

// Set implements pflag.Value.
func (d decimal) Set(text string) error {
	if text != "" && strings.Trim(text, "0123456789") == "" {
		text = cmp.Or(strings.TrimLeft(text, "0"), "0")
	}
	return d.Value.Set(text)
}

func decimals(c *cobra.Command) {
	for _, flags := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "int" {
				f.Value = decimal{f.Value}
			}
		})
	}
}

// AmountFlag adds a flag for an amount of memory, which positive reads; what into
// holds is its default. What there is to say about its unit goes to stderr.
func AmountFlag(c *cobra.Command, into *string, name, usage string) {
	c.Flags().StringVar(into, name, *into, usage)
	flag := c.Flags().Lookup(name)
	flag.Value = &amount{flag.Value, name, c}
}

// amount is the text of an amount.
type amount struct {
	pflag.Value
	name string
	c    *cobra.Command
}

// Set implements pflag.Value. Errors are left to positive, which says more.
func (a *amount) Set(text string) error {
	if read, err := proto.ParseAmount(text); err == nil && read.Note != "" {
		fmt.Fprintf(a.c.ErrOrStderr(), "--%s: %s\n", a.name, read.Note)
	}
	return a.Value.Set(text)
}

// Type implements pflag.Value.
func (a *amount) Type() string { return "amount" }

// ParseAmountFlag reads an amount that a flag gives; an empty one is 0.
func ParseAmountFlag(flag, text string) (proto.Bytes, error) {
	if text == "" {
		return 0, nil
	}
	read, err := proto.ParseAmount(text)
	if err != nil {
		return 0, exitcode.Usagef("%s %w", flag, err)
	}
	b := read.Quota(proto.DefaultStep)
	switch {
	case b <= 0:
		return 0, exitcode.Usagef("%s is %d bytes, and must be more than 0", flag, int64(b))
	case b < proto.MiB:
		return 0, exitcode.Usagef("%s is %d bytes, too small for any job: add a unit such as MiB or GiB", flag, int64(b))
	}
	return b, nil
}

func ParsePairs(flag string, texts []string, into map[string]string) error {
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return fmt.Errorf("%s must be KEY=VALUE, not %q", flag, text)
		}
		if old, twice := into[name]; twice && old != value {
			return fmt.Errorf("%s sets %s twice with different values: keep only one", flag, name)
		}
		into[name] = value
	}
	return nil
}
