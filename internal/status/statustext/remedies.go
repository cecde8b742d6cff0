package statustext

// RemeasureCommand measures the results again that are out of date.
const RemeasureCommand = "fleetctl matrix submit --remeasure"

// StartOrForget is the remedy for GPUs whose agents are offline, draining or in quarantine.
const (
	StartOrForget = StartAnAgent + " " + ForgetCommand
	StartAnAgent  = "start or free an agent there, or run"
	ForgetCommand = "fleetctl agents forget HOST"
)

// SetAsideReason is what an agent announces while it is set aside.
const SetAsideReason = "its GPU differs from the others of its model, so it runs no cells; see fleetctl agents list"
