package web

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// listParameters returns those that the address of a view may have, given what the view shows.
func listParameters(view string, data any) []string {
	keys := map[string][]string{
		"start": {"subject", "seq_len", "batch", "card", "other", "kind", "swept", "answer"},
		"stream": {"subject", "seq_len", "batch", "card", "lengths", "order", "max_tokens_per_batch", "keep_results",
			"empty_cache", "answer"},
		"variants":     {"subject", "seq_len", "batch"},
		"sweep":        {"from", "to"},
		"cell":         {"sweep", "origin"},
		"compare":      sideParameters(),
		"coefficients": {"group", "batch"},
		"runs":         {"sweep", "filter"},
		"run":          {"conf", "quota"},
	}[view]
	if l, isList := data.(interface{ parameters() []string }); isList {
		keys = l.parameters()
	}
	if _, isTabled := data.(tabled); isTabled {
		keys = append(keys, "format")
	}
	return keys
}

// listChoices returns the values of a parameter that has only a few, or nil.
func listChoices(key string) []string {
	return map[string][]string{
		"format":      {"csv"},
		"kind":        {string(proto.QuotaAllocator), string(proto.QuotaDevice)},
		"order":       {string(answer.AnyOrder), "longest-first", "shortest-first"},
		"empty_cache": {"true", "false"},
	}[key]
}

// checkAddress returns errMistyped if a view would ignore a part of the query, and so answer another question.
func checkAddress(rawQuery string, known []string) error {
	q, err := url.ParseQuery(rawQuery)
	if err != nil {
		return fmt.Errorf("%w: put & between its parameters, and write %% as %%25 and ; as %%3B", errMistyped)
	}
	q.Del("live") // the script adds it on every page
	for _, key := range slices.Sorted(maps.Keys(q)) {
		value, choices := q.Get(key), listChoices(key)
		switch {
		case len(known) == 0:
			return fmt.Errorf("%w: this page takes no parameters, so remove %.40q", errMistyped, key)
		case !slices.Contains(known, key):
			return fmt.Errorf("%w: this page has no parameter %.40q; it takes %s", errMistyped, key,
				strings.Join(known, ", "))
		case len(slices.Compact(q[key])) > 1:
			return fmt.Errorf("%w: it has several values for %s; keep one", errMistyped, key)
		case value != "" && choices != nil && !slices.Contains(choices, value):
			return fmt.Errorf("%w: %s must be %s", errMistyped, key, strings.Join(choices, " or "))
		}
	}
	return nil
}
