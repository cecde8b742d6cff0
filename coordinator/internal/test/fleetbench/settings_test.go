//go:build long

package fleetbench

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
)

var (
	settingsSeed  = flag.Uint64("seed", 1, "the seed of the random allocator settings")
	givenSettings = flag.String("settings", "",
		"allocator settings to use instead of random ones, joined by semicolons")
)

const (
	randomSettings = 20
	// mostTimesDefault is how many times the processor time of the default settings any others may take.
	mostTimesDefault = 4
)

// drawSettings returns a value of PYTORCH_CUDA_ALLOC_CONF, which may be empty.
func drawSettings(random *rand.Rand) string {
	var options []string
	add := func(chance float64, name string, values ...any) {
		if random.Float64() < chance {
			options = append(options, fmt.Sprintf("%s:%v", name, values[random.IntN(len(values))]))
		}
	}
	add(0.6, "garbage_collection_threshold", 0.3, 0.5, 0.6, 0.7, 0.8, 0.9, 0.95)
	add(0.6, "max_split_size_mb", 21, 32, 64, 128, 256, 512, 1024)
	add(0.3, "expandable_segments", "True")
	add(0.3, "roundup_power2_divisions", 2, 4, 8, 16)
	add(0.2, "max_non_split_rounding_mb", 32, 128, 512)
	return strings.Join(options, ",")
}

func listSettings() []string {
	if *givenSettings != "" {
		return strings.Split(*givenSettings, ";")
	}
	random := rand.New(rand.NewPCG(*settingsSeed, 0))
	var all []string
	for len(all) < randomSettings {
		next := drawSettings(random)
		if next != "" && !slices.Contains(all, next) {
			all = append(all, next)
		}
	}
	return all
}

// compareSettings prints what a sweep and its tested formulas cost under many settings, each on a new fleet.
func compareSettings(b *testing.B, name string) {
	loadOf := func(axes string) wholeLoad {
		if name == "settings-training" {
			return wholeLoad{name, writeMatrix("gpt:train", trainingSizes+axes), playTraining}
		}
		return wholeLoad{name, writeMatrix("esmfold", esmfoldSizes+axes), playESMFold}
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "settings\tprocessor s\tto the default\twaste %")
	usual := measureWholeCost(b, loadOf(""), "this", *fleetctl)
	fmt.Fprintf(w, "default\t%.1f\t-\t%.1f\n", usual.processorSeconds, 100*usual.waste)
	worst := 0.0
	for _, settings := range listSettings() {
		l := loadOf(fmt.Sprintf(", env: [{PYTORCH_CUDA_ALLOC_CONF: %q}]", settings))
		cost := measureWholeCost(b, l, "this", *fleetctl)
		ratio := cost.processorSeconds / usual.processorSeconds
		worst = max(worst, ratio)
		fmt.Fprintf(w, "%s\t%.1f\t%.2f\t%.1f\n", settings, cost.processorSeconds, ratio, 100*cost.waste)
	}
	must(b, w.Flush())
	fmt.Printf("\nthe slowest settings took %.2f times the default; the aim is %d at most\n", worst, mostTimesDefault)
}
