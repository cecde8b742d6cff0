package trust

import "github.com/oomfleet/oomfleet/internal/base/lazyregexp"

var (
	toAnEstimate = lazyregexp.New(`(, or ask to extrapolate|, or use the built-in data \(--server none\)|` +
		`; for an estimate, name one of those and give card_memory "[^"]*")$`)
	toOtherOrigin   = lazyregexp.New(`: ask with origin (simulated|imported)`)
	toOtherFormulas = lazyregexp.New(`, or set origin to one of these: ((?:(?:simulated|imported)(?:; )?)+)$`)
)

// DropWaysOut returns a refusal's message without advice that leads only to an answer that is not for production.
func DropWaysOut(message string) string {
	message = toAnEstimate().ReplaceAllString(message, "")
	message = toOtherOrigin().ReplaceAllString(message, ", but that origin is not for production")
	return toOtherFormulas().ReplaceAllString(message, ", since the other origins are not for production: $1")
}
