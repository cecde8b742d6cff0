package outcome

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/matrix"
)

// refusedOption is the advice for an allocator setting that torch has refused, where its exact fault is not known.
const refusedOption = "torch has refused an option in " + allocator.EnvConf +
	" or PYTORCH_ALLOC_CONF. Check the option's spelling and value, and that this release of torch has it. " +
	"The variable must hold only pairs like max_split_size_mb:128, separated by commas, and no quotes."

// tooOldToExpand is the advice for torch 2.0 and older, which refuse to start with expandable segments.
const tooOldToExpand = "This torch is too old for expandable segments, which need torch 2.1. Take them out of " +
	"PYTORCH_CUDA_ALLOC_CONF, and try max_split_size_mb:128 against fragmentation, or upgrade."

// unknownOption finds the option that torch does not know, then an = in place of its colon, and the value after that.
var unknownOption = lazyregexp.New(`(?i)(?:Unrecognized ?CachingAllocator ?option: ?|Unrecognized ?key ?')` +
	`([a-z_0-9-]{1,64})(?:(=)([0-9]+(?:\.[0-9]+)?|true|false|native|cudamallocasync)?)?`)

// readUnknownOption explains why torch does not know an option of its allocator.
func readUnknownOption(f Folded) (Reading, bool) {
	if !f.Has(badOptions...) {
		return Reading{}, false
	}
	// Only a line shows where the name ends, but the compact text also has a message that was wrapped.
	for _, text := range append(slices.Clone(f.lines), f.Compact) {
		match := unknownOption().FindStringSubmatch(text)
		if match == nil {
			continue
		}
		if advice := adviseUnknownOption(match[1], match[2] != "", match[3]); advice != "" {
			return Reading{Kind: KindEnvFault, Says: advice}, true
		}
	}
	return Reading{}, false
}

// adviseUnknownOption returns "" for a name that is like no option.
func adviseUnknownOption(name string, hasEqualsSign bool, value string) string {
	option, isClose := matrix.Nearest(strings.ToLower(name), allocator.Keys())
	switch {
	case !isClose:
		return ""
	case hasEqualsSign:
		capitals := strings.NewReplacer("true", "True", "false", "False", "cudamallocasync", "cudaMallocAsync")
		value = cmp.Or(capitals.Replace(strings.ToLower(value)), "VALUE")
		return fmt.Sprintf("%storch wants a colon between an option and its value, not an =. Write %s=%s:%.40s.",
			notMemory, allocator.EnvConf, option, value)
	case option != name:
		return fmt.Sprintf("%storch does not know the option %s in %s or PYTORCH_ALLOC_CONF. Did you mean %s?",
			notMemory, name, allocator.EnvConf, option)
	case option == "expandable_segments":
		return tooOldToExpand
	}
	return fmt.Sprintf("%sthis release of torch lacks the option %s. Take it out of %s or PYTORCH_ALLOC_CONF, "+
		"or upgrade torch.", notMemory, option, allocator.EnvConf)
}
