package coordinator

import "github.com/oomfleet/oomfleet/coordinator/apitypes"

// The Go client takes and returns these types, and programs know them by these names.
type (
	AmountChange   = apitypes.AmountChange
	Collection     = apitypes.Collection
	FormulaChange  = apitypes.FormulaChange
	FormulaGroup   = apitypes.FormulaGroup
	HealedCell     = apitypes.HealedCell
	Healing        = apitypes.Healing
	ImportedGroup  = apitypes.ImportedGroup
	ImportReply    = apitypes.ImportReply
	Part           = apitypes.Part
	Preview        = apitypes.Preview
	Retraction     = apitypes.Retraction
	RetractRequest = apitypes.RetractRequest
	SubmitReply    = apitypes.SubmitReply
	Trouble        = apitypes.Trouble
	TroubleCode    = apitypes.TroubleCode
)

// The values of Part and TroubleCode.
const (
	PartQueue           = apitypes.PartQueue
	PartTraces          = apitypes.PartTraces
	PartPrograms        = apitypes.PartPrograms
	TroubleNoLeader     = apitypes.TroubleNoLeader
	TroubleOutOfStorage = apitypes.TroubleOutOfStorage
)
