package jobchange

import "github.com/oomfleet/oomfleet/proto"

// UsableSteps returns what may be stored of the steps that an agent has sent. They may be nil.
func UsableSteps(sent *proto.Steps) *proto.Steps {
	if sent == nil {
		return nil
	}
	usable := &proto.Steps{Rises: sent.Rises, Loops: sent.Loops[:min(len(sent.Loops), proto.MaxLoops)]}
	if sent.Settling.IsKnown() {
		usable.Settling = sent.Settling
	}
	for _, kind := range sent.Kinds[:min(len(sent.Kinds), proto.MaxStepKinds)] {
		inputs := kind.Inputs[:min(len(kind.Inputs), proto.MaxStepInputs)]
		kind.Module = usableName(kind.Module)
		kind.Inputs = nil
		for _, input := range inputs {
			input.Name = usableName(input.Name)
			input.Shape = input.Shape[:min(len(input.Shape), proto.MaxInputAxes)]
			input.Varying = input.Varying[:min(len(input.Varying), proto.MaxInputAxes)]
			kind.Inputs = append(kind.Inputs, input)
		}
		usable.Kinds = append(usable.Kinds, kind)
	}
	return usable
}
