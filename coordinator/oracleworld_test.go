package coordinator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
)

// worldActions are the changes that no command makes.
var worldActions = []*action{
	{weight: 10, changesJob: true, do: (*oracle).changeWeights},
	{weight: 5, changesJob: true, do: (*oracle).changeActivations},
	{weight: 2, changesJob: true, do: (*oracle).changeNoise},
	{weight: 2, changesJob: true, do: (*oracle).changeHump},
	{weight: 2, do: (*oracle).changeCrashes},
	{weight: 1, do: (*oracle).changeWeightsMeter},
	{weight: 2, do: (*oracle).editScript},
	{weight: 5, do: (*oracle).changeDriver},
	{weight: 3, do: (*oracle).changeTorch},
	{weight: 2, do: (*oracle).changeContext},
	{weight: 1, do: (*oracle).addSecondModel},
	{weight: 1, do: (*oracle).addOddGPU},
	{weight: 1, do: (*oracle).loseTraces},
	{weight: 2, keepsTrust: true, do: (*oracle).changeLeader},
	{weight: 1, do: (*oracle).addOldCoordinator},
}

// oracleNoise is the most that a run of a noisy job holds besides.
const oracleNoise = 60 * proto.MiB

// lastReleaseFormat is the newest raft format of release 0.11.0.
const lastReleaseFormat = 10

// drawJob decides what kind of job the history has.
func (o *oracle) drawJob() string {
	traits := []string{"the job has 600 MiB of weights"}
	if o.choice.IntN(3) == 0 {
		o.toy.buffers = 2 * proto.MiB
		traits = append(traits, "buffers that grow with the length")
	}
	if o.choice.IntN(3) > 0 {
		o.countWeights(0)
		traits = append(traits, "its weights are counted")
	}
	if o.choice.IntN(3) == 0 {
		o.install(smallScript)
		traits = append(traits, "its script is watched")
	}
	if o.choice.IntN(3) == 0 {
		o.toy.jump = pick(&o.history, oracleJumps...)
		traits = append(traits, fmt.Sprint("its memory ", o.toy.jump))
	}
	return strings.Join(traits, ", ")
}

// oracleJumps lie among the lengths of the matrices.
var oracleJumps = []toyJump{
	{rises, 48}, {rises, 53}, {falls, 48}, {falls, 61}, {risesByTokens, 128}, {fallsByTokens, 100},
	{padsToMultiple, 8}, {padsToMultiple, 16}, {padsToPower, 1}, {hasBuckets, 16},
}

// countWeights gives the agents a meter. The first method misses a third of the weights.
func (o *oracle) countWeights(method int) {
	o.toy.countWeights = func(meters *proto.Meters, weights proto.Bytes) {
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
	o.toy.weights = pick[proto.Bytes](&o.history, 400, 600, 1000, 2000) * proto.MiB
	o.tell("the job gets weights of " + o.toy.weights.InMiB())
	return o.runInProduction()
}

func (o *oracle) changeActivations() string {
	o.toy.activations = pick[proto.Bytes](&o.history, 0, 4, 16) * proto.MiB
	o.tell(fmt.Sprintf("the job holds %s of further activations for each token", o.toy.activations.InMiB()))
	return o.runInProduction()
}

// runInProduction may let somebody run the job under its quota. It reports if the tensors do not fit.
func (o *oracle) runInProduction() string {
	if len(o.matrices) == 0 || o.choice.IntN(2) == 0 {
		return ""
	}
	q := o.drawQuestion(o.pickMatrix())
	a, err := o.openAdviser().Recommend(q.asQuota())
	if err != nil || o.toy.tensorsIn(proto.Cell{SeqLen: q.SeqLen, Batch: q.Batch, Env: q.env}) <= a.AllocatorCap {
		return ""
	}
	return o.reportAbout(q)
}

func (o *oracle) changeNoise() string {
	if o.toy.noise != nil {
		o.toy.noise = nil
		return "the job no longer varies from run to run"
	}
	o.wasNoisy = true
	o.toy.noise = func() proto.Bytes { return proto.Bytes(o.random.IntN(31)) * oracleNoise / 30 }
	return "the job varies by up to " + oracleNoise.InMiB()
}

func (o *oracle) changeHump() string {
	o.toy.hump = 500*proto.MiB - o.toy.hump
	return fmt.Sprintf("the job holds %s more up to length %d", o.toy.hump.InMiB(), humpEnd)
}

func (o *oracle) changeCrashes() string {
	if o.toy.spoil != nil {
		o.toy.spoil = nil
		return "the job no longer crashes"
	}
	o.toy.spoil = crash
	o.disturb()
	return "the job crashes in every run"
}

// editScript changes a comment, or changes the script back. The job may grow by that too.
func (o *oracle) editScript() string {
	if o.script() == "" {
		return ""
	}
	script := pick(&o.history, smallScript, smallScript+"#1", smallScript+"#2")
	o.tell(fmt.Sprintf("the watched script becomes %q", script))
	o.install(script)
	o.announce()
	return ""
}

// script returns the one that the agents watch, or "".
func (o *oracle) script() string {
	if job := o.gpus[0].job; job != nil {
		return job.script
	}
	return ""
}

// announce lets the leader hear what the agents say, before any of them has run a task.
func (o *oracle) announce() {
	o.isUnannounced = true
	for range 2 { // agents answer about their files in the second round
		_, err := o.term.Round(o.t.Context(), true)
		o.must(err)
	}
	o.isUnannounced = false
}

// pickGPUs returns one online GPU, or all.
func (o *oracle) pickGPUs() []*rigGPU {
	online := o.online()
	if o.choice.IntN(3) == 0 {
		return []*rigGPU{pick(&o.history, online...)}
	}
	return online
}

func (o *oracle) changeDriver() string {
	gpus := o.pickGPUs()
	driver := sim.Driver
	var offset proto.Bytes
	if gpus[0].Driver == sim.Driver {
		driver = nextDriver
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
	torch := newTorch
	if gpus[0].Odd.Torch == newTorch {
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
	gpus := o.online()
	context := firmware - gpus[0].Odd.Context
	for _, g := range gpus {
		g.Odd.Context = context
	}
	o.tell(fmt.Sprintf("a firmware gives all GPUs a context that is %s above the first one", context.InMiB()))
	o.announce()
	return ""
}

// addLike adds a GPU that is like the first one that is online.
func (o *oracle) addLike() *rigGPU {
	like := o.online()[0]
	script := o.script()
	g := o.add(like.Driver)
	o.added++
	g.id = proto.AgentID(fmt.Sprint("new-gpu-", o.added))
	g.Config = like.Config
	g.model = like.model
	if script != "" {
		o.install(script, g)
	}
	return g
}

func (o *oracle) addSecondModel() string {
	g := o.addLike()
	g.model = secondModel
	o.tell(fmt.Sprintf("%s comes, which is a %s", g.id, secondModel))
	o.announce()
	return ""
}

func (o *oracle) addOddGPU() string {
	g := o.addLike()
	g.Odd.Context = firmware - g.Odd.Context
	o.tell(fmt.Sprintf("%s comes, whose context differs from that of the others", g.id))
	o.announce()
	return ""
}

func (o *oracle) loseTraces() string {
	for _, digest := range slices.Sorted(maps.Keys(o.memory.events)) {
		if o.choice.IntN(2) == 0 {
			delete(o.memory.events, digest)
		}
	}
	return "the store loses half of its traces"
}

func (o *oracle) changeLeader() string {
	o.elect()
	return "another coordinator leads"
}

func (o *oracle) addOldCoordinator() string {
	o.disturb()
	o.must(o.setMember("old", lastReleaseFormat))
	return "a coordinator of release 0.11.0 joins"
}

// calmDown ends all trouble, and makes the GPUs of each driver alike. The job stays as it is.
func (o *oracle) calmDown() {
	o.tell("the world stops changing: all GPUs are online, and differ only in their model and driver")
	o.toy.spoil = nil
	o.signedOff = nil
	for _, g := range o.gpus {
		g.offline = false
		g.Odd = o.gpus[0].Odd
	}
	o.removeCoordinator()
	o.announce()
	o.wait(proto.SetAsideFor)
}
