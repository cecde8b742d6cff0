package registry

import "github.com/oomfleet/oomfleet/proto"

// This file has the entries of the table of features that are about cuFFT's plans and cuDNN's workspaces.

var fftPlansFeature = feature{
	name: "plans of cuFFT", format: 14,
	inCommand: func(c Command) bool { return hasFFTPlans(c.evidence().Meters) },
	drop:      func(c *Command) { edit(&c.TakeResult).Result.Evidence.Meters.FFTPlans = proto.FFTPlans{} },
	inRun:     func(r *Run) bool { return hasFFTPlans(r.Meters) },
}

func hasFFTPlans(m proto.Meters) bool { return m.FFTPlans != proto.FFTPlans{} }

var leapsFeature = feature{
	name: FeatureLeaps, format: 14,
	inCommand: setsLargestWorkspace,
	drop:      func(c *Command) { edit(&c.SetPrediction).Prediction.LargestWorkspace = 0 },
	inRecord:  func(r *Record) bool { return r.Prediction != nil && r.Prediction.LargestWorkspace > 0 },
}

func setsLargestWorkspace(c Command) bool {
	return c.SetPrediction != nil && c.SetPrediction.Prediction.LargestWorkspace > 0
}
