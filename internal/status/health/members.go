package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// MissingMembers reports the configured coordinators that are no members, if the cluster is smaller than its
// configuration. A coordinator that waits to be added knows no members, and reports nothing.
func MissingMembers(configured, members []string) []Finding {
	wanted := len(configured)
	if wanted%2 == 0 { // one of them replaces another
		wanted--
	}
	if len(members) == 0 || len(members) >= wanted {
		return nil
	}
	missing := lists.Keep(configured, func(id string) bool { return !slices.Contains(members, id) })
	const form = "the cluster has %d of %d configured coordinators, and refuses %s (removed, or not added yet)"
	message := fmt.Sprintf(form, len(members), wanted, joinIDs(missing))
	lacking := wanted - len(members)
	which := "each"
	if len(missing) > lacking { // the configuration does not say which of them has been replaced
		which = fmt.Sprintf("%d of them", lacking)
	}
	advice := "start " + which + " empty with join: true, then run fleetctl cluster join ID --config FILE"
	detail := "If one is gone for good, take it out of every coordinator's configuration."
	return []Finding{New(CoordinatorsMissing, "", message, advice).WithDetail(detail).Of(lacking)}
}

// DifferingTokens reports coordinators that do not accept the same tokens, given a fingerprint of those by id.
func DifferingTokens(fingerprints map[string]string) []Finding {
	groups := lists.Group(slices.Sorted(maps.Keys(fingerprints)), func(id string) string { return fingerprints[id] })
	if len(groups) < 2 {
		return nil
	}
	slices.SortStableFunc(groups, func(a, b []string) int { return len(a) - len(b) })
	others := strings.Join(lists.Map(groups[1:], joinIDs), ", and from that of ")
	message := fmt.Sprintf("the token file of %s differs from that of %s, so a token may work on only some of them",
		joinIDs(groups[0]), others)
	const detail = "A revoked token still works wherever its line remains. Comments and the order of lines do not " +
		"count."
	return []Finding{New(TokensDiffer, "", message, "copy the right one to all coordinators").WithDetail(detail)}
}

// RefusedTokens reports a coordinator that cannot read its token file again.
func RefusedTokens(id, chain string) Finding {
	message := "coordinator " + id + " cannot read its token file, so tokens revoked since still work"
	return New(TokensRefused, id, message, "correct it before the next restart").Because(chain)
}
