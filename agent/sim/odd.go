package sim

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// OddUsage lists what Oddities.Set reads.
const OddUsage = "ecc=1GiB, context=64MiB, display=400MiB or torch=2.12.0"

// OtherTorchExtra is what each run allocates more under Oddities.Torch. It is made up.
const OtherTorchExtra = 64 * proto.MiB

// maxOddity bounds each amount, so that all of them together leave room on the card.
const maxOddity = 32 * proto.GiB

// Oddities are the ways in which one simulated card differs from the others of its model and
// driver. They do not change its UUID. The zero value is an ordinary card.
type Oddities struct {
	// ECC is how much less memory the card has.
	ECC proto.Bytes
	// Context is how much larger each CUDA context is.
	Context proto.Bytes
	// Display is what another process holds all the time.
	Display proto.Bytes
	// Torch is another version of torch than the recorded one.
	Torch string
}

// Set reads one oddity, written as NAME=VALUE.
func (o *Oddities) Set(text string) (err error) {
	switch name, value, _ := strings.Cut(text, "="); {
	case value == "":
		return fmt.Errorf("write it like %s", OddUsage)
	case name == "ecc":
		o.ECC, err = proto.ParseBytes(value)
	case name == "context":
		o.Context, err = proto.ParseBytes(value)
	case name == "display":
		o.Display, err = proto.ParseBytes(value)
	case name == "torch":
		o.Torch = value
	default:
		return fmt.Errorf("%q is unknown: use %s", name, OddUsage)
	}
	return cmp.Or(err, o.validate())
}

// settings returns the texts from which Set makes o again.
func (o Oddities) settings() []string {
	var texts []string
	add := func(name string, value any, isSet bool) {
		if isSet {
			texts = append(texts, fmt.Sprint(name, "=", value))
		}
	}
	add("ecc", int64(o.ECC), o.ECC != 0)
	add("context", int64(o.Context), o.Context != 0)
	add("display", int64(o.Display), o.Display != 0)
	add("torch", o.Torch, o.Torch != "")
	return texts
}

func (o Oddities) validate() error {
	var errs []error
	if min(o.ECC, o.Context, o.Display) < 0 || max(o.ECC, o.Context, o.Display) > maxOddity {
		errs = append(errs, fmt.Errorf("ecc, context and display must each be between 0 and %v", maxOddity))
	}
	if o.Torch != "" && allocator.TieRulesOf(o.Torch) == allocator.AllTieRules {
		errs = append(errs, fmt.Errorf("torch %q cannot be simulated: name a released version, like 2.12.0", o.Torch))
	}
	return errors.Join(errs...)
}

// Total is the memory of the card.
func (c Config) Total() proto.Bytes { return Total - c.Odd.ECC }

// Baseline is what the card's agent measures before a first tensor.
func (c Config) Baseline() proto.Baseline {
	return proto.Baseline{Context: recordedContext + c.ContextOffset + c.Odd.Context, Usable: c.Total()}
}

// Torch is the version of torch that the card's runs use.
func (c Config) Torch() string { return cmp.Or(c.Odd.Torch, Torch) }

// applyOddities changes a run's world to that of an odd card.
func (w *world) applyOddities(c Config) {
	w.total, w.free = c.Total(), c.Total()-c.Odd.Display
	w.outsideNow += c.Odd.Context
	if c.Torch() != Torch {
		w.events, w.compiled = withExtra(w.events, w.loaded, otherTorchAddr, OtherTorchExtra), nil
		w.settings.Ties = allocator.TieRulesOf(c.Torch())
	}
}
