package registry

import "github.com/oomfleet/oomfleet/proto"

func hasLoops(steps *proto.Steps) bool { return steps != nil && len(steps.Loops) > 0 }

func dropLoops(c *Command) { edit(&edit(&c.TakeResult).Result.Evidence.Steps).Loops = nil }
