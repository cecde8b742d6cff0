package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

var changeTorch = &action{weight: 3, trust: endsTrust, do: (*oracle).changeTorch}

// worldActions are the changes that no command makes.
var worldActions = []*action{
	{weight: 10, changesJob: true, trust: endsTrust, do: (*oracle).changeWeights},
	{weight: 5, changesJob: true, trust: endsTrust, do: (*oracle).changeActivations},
	{weight: 2, changesJob: true, trust: endsTrust, do: (*oracle).changeNoise},
	{weight: 2, changesJob: true, trust: endsTrust, do: (*oracle).changeHump},
	{weight: 2, trust: endsTrust, do: (*oracle).changeCrashes},
	{weight: 1, trust: endsTrust, do: (*oracle).changeWeightsMeter},
	{weight: 2, trust: endsTrust, do: (*oracle).editScript},
	{weight: 5, trust: endsTrust, do: (*oracle).changeDriver},
	changeTorch,
	{weight: 2, trust: endsTrust, do: (*oracle).changeContext},
	{weight: 1, trust: endsTrust, do: (*oracle).addSecondModel},
	{weight: 1, trust: endsTrust, do: (*oracle).addOddGPU},
	{weight: 1, trust: endsTrust, do: (*oracle).loseTraces},
	{weight: 2, do: (*oracle).changeLeader},
	{weight: 1, trust: endsTrust, do: (*oracle).addOldCoordinator},
}

// drawJob decides what kind of job the history has.
func (o *oracle) drawJob() string {
	traits := []string{"the job has 600 MiB of weights"}
	if o.choice.IntN(3) == 0 {
		o.Toy.Buffers = 2 * proto.MiB
		traits = append(traits, "buffers that grow with the length")
	}
	if o.choice.IntN(3) > 0 {
		o.countWeights(0)
		traits = append(traits, "its weights are counted")
	}
	if o.choice.IntN(3) == 0 {
		o.Install(toyfleet.SmallScript)
		traits = append(traits, "its script is watched")
	}
	if o.choice.IntN(3) == 0 {
		o.Toy.Jump = pick(o, oracleJumps...)
		traits = append(traits, fmt.Sprint("its memory ", o.Toy.Jump))
	}
	return strings.Join(traits, ", ")
}

// oracleJumps lie among the lengths of the matrices.
var oracleJumps = []toyfleet.Jump{
	{Kind: toyfleet.Rises, At: 48},
	{Kind: toyfleet.Rises, At: 53},
	{Kind: toyfleet.Falls, At: 48},
	{Kind: toyfleet.Falls, At: 61},
	{Kind: toyfleet.RisesByTokens, At: 128},
	{Kind: toyfleet.FallsByTokens, At: 100},
	{Kind: toyfleet.PadsToMultiple, At: 8},
	{Kind: toyfleet.PadsToMultiple, At: 16},
	{Kind: toyfleet.PadsToPower, At: 1},
	{Kind: toyfleet.HasBuckets, At: 16},
}

// CountWeights gives the agents a meter. The first method misses a third of the weights.
func (o *oracle) countWeights(method int) {
	o.Toy.CountWeights = func(meters *proto.Meters, weights proto.Bytes) {
		if method == 0 {
			weights -= weights / 3
		}
		meters.Weights = &weights
		meters.WeightsMethod = method
	}
}

func (o *oracle) changeWeightsMeter() string {
	o.countWeights(1)
	return "the agents count the weights in a new way"
}

func (o *oracle) changeWeights() string {
	o.Toy.Weights = pick[proto.Bytes](o, 400, 600, 1000, 2000) * proto.MiB
	o.tell("the job gets weights of " + o.Toy.Weights.InMiB())
	return o.runInProduction()
}

func (o *oracle) changeActivations() string {
	o.Toy.Activations = pick[proto.Bytes](o, 0, 4, 16) * proto.MiB
	o.tell(fmt.Sprintf("the job holds %s of further activations for each token", o.Toy.Activations.InMiB()))
	return o.runInProduction()
}

// runInProduction may let somebody run the job under its quota. It reports if the tensors do not fit.
func (o *oracle) runInProduction() string {
	if len(o.matrices) == 0 || o.choice.IntN(2) == 0 {
		return ""
	}
	q := o.drawQuestion(o.pickMatrix())
	a, err := o.openAdviser().Recommend(q.asQuota())
	if err != nil || o.Toy.TensorsIn(proto.Cell{SeqLen: q.SeqLen, Batch: q.Batch, Env: q.env}) <= a.AllocatorCap {
		return ""
	}
	return o.reportAbout(q)
}

func (o *oracle) changeNoise() string {
	if o.Toy.Noise != nil {
		o.Toy.Noise = nil
		return "the job no longer varies from run to run"
	}
	o.wasNoisy = true
	o.Toy.Noise = func() proto.Bytes { return proto.Bytes(o.Random.IntN(31)) * toyfleet.MostNoise / 30 }
	return "the job varies by up to " + toyfleet.MostNoise.InMiB()
}

func (o *oracle) changeHump() string {
	o.Toy.Hump = 500*proto.MiB - o.Toy.Hump
	return fmt.Sprintf("the job holds %s more up to length %d", o.Toy.Hump.InMiB(), toyfleet.HumpEnd)
}

func (o *oracle) changeCrashes() string {
	if o.Toy.Spoil != nil {
		o.Toy.Spoil = nil
		return "the job no longer crashes"
	}
	o.Toy.Spoil = toyfleet.Crash
	o.disturb()
	return "the job crashes in every run"
}

// editScript changes a comment, or changes the script back. The job may grow by that too.
func (o *oracle) editScript() string {
	if o.script() == "" {
		return ""
	}
	script := pick(o, toyfleet.SmallScript, toyfleet.SmallScript+"#1", toyfleet.SmallScript+"#2")
	o.tell(fmt.Sprintf("the watched script becomes %q", script))
	o.Install(script)
	o.announce()
	return ""
}

// script returns the one that the agents watch, or "".
func (o *oracle) script() string {
	if job := o.GPUs[0].Job; job != nil {
		return job.Script
	}
	return ""
}

// announce lets the leader hear what the agents say, before any of them has run a task.
func (o *oracle) announce() {
	o.isUnannounced = true
	for range 2 { // agents answer about their files in the second round
		_, err := o.Term.Round(o.T.Context(), true)
		o.Must(err)
	}
	o.isUnannounced = false
}

// pickGPUs returns one online GPU, or all.
func (o *oracle) pickGPUs() []*toyfleet.GPU {
	online := o.Online()
	if o.choice.IntN(3) == 0 {
		return []*toyfleet.GPU{pick(o, online...)}
	}
	return online
}

func (o *oracle) changeDriver() string {
	gpus := o.pickGPUs()
	driver := sim.Driver
	var offset proto.Bytes
	if gpus[0].Driver == sim.Driver {
		driver = toyfleet.NextDriver
		offset = 400 * proto.MiB
	}
	for _, g := range gpus {
		g.Driver = driver
		g.ContextOffset = offset
	}
	o.tell(fmt.Sprintf("%s get the driver %s", describeGPUs(gpus), driver))
	o.announce()
	return ""
}

func (o *oracle) changeTorch() string {
	gpus := o.pickGPUs()
	torch := toyfleet.NewTorch
	if gpus[0].Odd.Torch == toyfleet.NewTorch {
		torch = ""
	}
	for _, g := range gpus {
		g.Odd.Torch = torch
	}
	o.tell(fmt.Sprintf("%s get torch %s", describeGPUs(gpus), gpus[0].Torch()))
	o.announce()
	return ""
}

func (o *oracle) changeContext() string {
	gpus := o.Online()
	context := toyfleet.Firmware - gpus[0].Odd.Context
	for _, g := range gpus {
		g.Odd.Context = context
	}
	o.tell(fmt.Sprintf("a firmware gives all GPUs a context that is %s above the first one", context.InMiB()))
	o.announce()
	return ""
}

// addLike adds a GPU that is like the first one that is online.
func (o *oracle) addLike() *toyfleet.GPU {
	like := o.Online()[0]
	script := o.script()
	g := o.Add(like.Driver)
	o.added++
	g.ID = proto.AgentID(fmt.Sprint("new-gpu-", o.added))
	g.Config = like.Config
	g.Model = like.Model
	if script != "" {
		o.Install(script, g)
	}
	return g
}

func (o *oracle) addSecondModel() string {
	g := o.addLike()
	g.Model = toyfleet.SecondModel
	o.tell(fmt.Sprintf("%s comes, which is a %s", g.ID, toyfleet.SecondModel))
	o.announce()
	return ""
}

func (o *oracle) addOddGPU() string {
	g := o.addLike()
	g.Odd.Context = toyfleet.Firmware - g.Odd.Context
	o.tell(fmt.Sprintf("%s comes, whose context differs from that of the others", g.ID))
	o.announce()
	return ""
}

func (o *oracle) loseTraces() string {
	for _, digest := range slices.Sorted(maps.Keys(o.Memory.Events)) {
		if o.choice.IntN(2) == 0 {
			delete(o.Memory.Events, digest)
		}
	}
	return "the store loses half of its traces"
}

func (o *oracle) changeLeader() string {
	o.Elect()
	return "another coordinator leads"
}

func (o *oracle) addOldCoordinator() string {
	o.disturb()
	o.Must(o.SetMember("old", toyfleet.LastReleaseFormat))
	return "a coordinator of the last release joins"
}

// calmDown ends all trouble, and makes the GPUs of each driver alike. The job stays as it is.
func (o *oracle) calmDown() {
	o.tell("the world stops changing: all GPUs are online, and differ only in their model and driver")
	o.Toy.Spoil = nil
	o.Departed = nil
	for _, g := range o.GPUs {
		g.Offline = false
		g.Odd = o.GPUs[0].Odd
	}
	o.removeCoordinator()
	o.announce()
	o.Wait(proto.SetAsideFor)
}
