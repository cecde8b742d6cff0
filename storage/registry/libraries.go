package registry

import "github.com/oomfleet/oomfleet/proto"

// This file has the parts of the table of features that are about cuFFT's plans and cuDNN's workspaces.

func hasFFTPlans(m proto.Meters) bool { return m.FFTPlans != proto.FFTPlans{} }

func dropFFTPlans(c *Command) { edit(&c.TakeResult).Result.Evidence.Meters.FFTPlans = proto.FFTPlans{} }

func setsLargestWorkspace(c Command) bool {
	return c.SetPrediction != nil && c.SetPrediction.Prediction.LargestWorkspace > 0
}
