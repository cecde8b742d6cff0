package web

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/internal/tools/timeline"
	"github.com/oomfleet/oomfleet/proto"
)

// side is the side of the square in which a run is drawn; the browser stretches it.
const (
	side     = 1000.0
	thinnest = 5.0 // a fail band of one step must be seen
)

// picture is one run under one setting, for every quota or for one.
type picture struct {
	Conf string // the setting, as in PYTORCH_CUDA_ALLOC_CONF
	N    int    // its number among those of one page
	slider
	drawing
	// Whole is whether Cases answer for every quota; else for Quota alone, and Why
	// says why.
	Whole bool
	Why   string
	Edges proto.Boundary
	Cap   proto.Bytes // recommended; known for the recorded setting only
	// CapVerdict is set if Cap is the fleet's. IsCapOfRecording says that it is not, although the run is.
	CapVerdict       *trustVerdict
	IsCapOfRecording bool
	// Bounds replace Edges where the recording does not show the boundary.
	Bounds *recording.Bounds
}

// slider is the choice of a quota, in MiB.
type slider struct {
	// MissingQuota is the cap that was asked for, if the slider does not have it.
	MissingQuota int64

	Low, High, Quota int64
	// Top and Bottom are the edges of the picture.
	Top, Bottom int64
	// Card is the memory of the run's card, or 0 if that is not known.
	Card int64
}

// drawing is what there is to see.
type drawing struct {
	Ticks     []tick
	Allocated runCurve
	PeakOp    int
	QuotaY    float64 // in percent, as places of ticks
	Strip     []stripe
	Cases     []drawn
}

// stripe is a run of quotas with one outcome, beside the picture.
type stripe struct {
	Y, Height float64
	Kind      string // lives, flushes or dies
}

// drawn is the course under some quotas, From up to and including To, in MiB.
type drawn struct {
	From, To int64
	Shown    bool
	Reserved string
	Flushes  []int
	// End is the op at which the run ends; Reached how far it came.
	End     int
	Reached string
	Retries int
	Peak    proto.Bytes
	failedRequest
	Doubt string // why the job's outcome may be another
}

// failedRequest is the request that ran out of memory, if one did.
type failedRequest struct {
	Dies   bool
	Tried  proto.Bytes
	Origin *memprofile.Origin // nil without stacks
}

// Outcome is Kind for a reader.
func (d drawn) Outcome() string {
	return map[string]string{recording.Undetermined: "Undetermined", "dies": "Runs out of memory", "flushes": "Fits", "lives": "Fits"}[d.Kind()]
}

// Height is that of the picture, in MiB.
func (s slider) Height() int64 { return s.Top - s.Bottom }

// Mark is the height of a retry's mark.
func (s slider) Mark() float64 { return round(float64(s.Height()) / 30) }

// Kind is the outcome in one word.
func (d drawn) Kind() string {
	switch {
	case d.Doubt != "":
		return recording.Undetermined
	case d.Dies:
		return "dies"
	case d.Retries > 0:
		return "flushes"
	}
	return "lives"
}

// Width tells kinds apart where colours do not: the worse, the wider.
func (s stripe) Width() int {
	return map[string]int{recording.Undetermined: 15, "lives": 10, "flushes": 20, "dies": 30}[s.Kind]
}

// pictureOf draws a run under a setting. quota is in MiB; 0 is the boundary.
func pictureOf(run *run, conf string, quota int64, stop func() bool) (picture, error) {
	asked, err := run.source.WithConf(conf)
	if err != nil {
		return picture{}, fmt.Errorf("%w: %w", errSetting, err)
	}
	p, set := picture{Conf: conf, slider: slider{Quota: quota}}, asked.AllocatorSettings()
	p.Card = mebi(int64(run.Meta.DeviceTotal))
	uncapped := run.course.Under(set, 0, stop)
	m, err := timeline.Map{}, timeline.ErrManyPaths
	if run.Result.BandsKnown && !run.isCostly() {
		m, err = run.mapped(conf, set, stop)
	}
	var cases []timeline.Case
	switch {
	case err == nil:
		p.Whole, cases = true, m.Cases
		p.Edges = replay.Boundary(m.SweepResult)
		p.Low, p.High = mebi(cases[len(cases)-1].From), mebi(max(m.NoRetry, m.Boundary)*103/100)
		p.High = min(p.High, mebi(cases[0].To-1)) // the cases of a run that fits its card may end there
	case errors.Is(err, allocator.ErrStopped):
		return picture{}, err
	default:
		p.Why = "This run has too many different outcomes to precompute, so each cap is replayed when you choose it."
		if !errors.Is(err, timeline.ErrManyPaths) {
			p.Why = "Each cap is replayed when you choose it, because precomputing failed: " + err.Error()
		}
		p.Low, p.High = mebi(uncapped.PeakAllocated*9/10), mebi(uncapped.PeakReserved*103/100)
	}
	if conf == run.Conf() {
		p.Cap = run.Result.Cap
		p.Edges, p.Bounds = run.Result.Boundary.Boundary, run.Result.Bounds
	} else if p.Whole {
		p.Bounds = asked.BoundsFor(p.Edges.Boundary)
	}
	p.Quota = cmp.Or(p.Quota, p.firstQuota())
	p.Quota = min(max(p.Quota/2*2, p.Low), p.High)
	if p.Quota != quota {
		p.MissingQuota = quota
	}
	if !p.Whole {
		cases = []timeline.Case{{From: p.Quota << 20, To: (p.Quota + 2) << 20, Course: uncapped}}
		if p.Quota<<20 < uncapped.PeakReserved || set.Expandable || set.GCThreshold > 0 || set.ZeroFraction { // else the cap changes nothing
			cases[0].Course = run.course.Under(set, p.Quota<<20, stop)
		}
	}
	p.draw(run, asked, uncapped, cases)
	return p, nil
}

// firstQuota returns the cap at which a chart opens: the boundary, unless the card has less.
func (p *picture) firstQuota() int64 {
	quota := cmp.Or(mebi(int64(p.Edges.Boundary)), p.High)
	if p.Card > 0 {
		return min(quota, p.Card)
	}
	return quota
}

// errSetting is returned for a setting that torch would refuse too.
var errSetting = errors.New("invalid allocator setting")

// mebi is an amount in MiB, to the grid of 2.
func mebi(b int64) int64 { return b >> 21 << 1 }

func (p *picture) draw(run *run, asked *recording.Run, uncapped timeline.Course, cases []timeline.Case) {
	top := max(p.High<<20, uncapped.PeakReserved)
	p.Bottom = bottomOf(uncapped.Allocated, p.Low, top>>20)
	y := scale{float64(p.Bottom << 20), float64(top), side, 0}
	ops := max(1, run.course.Ops())
	p.Top = top >> 20
	p.Ticks = scale{y.from, y.to, 100, 0}.byteTicks(6)
	p.Allocated, p.PeakOp = run.Lines.Curve, run.Peak.Op
	p.QuotaY = round(y.at(float64(p.Quota<<20)) / 10)
	for _, c := range cases {
		d := drawn{From: mebi(c.From), To: p.High, Retries: c.Retries, Peak: proto.Bytes(c.PeakReserved),
			Reserved: reservedPath(c.Course, ops), End: c.Ended, failedRequest: failedRequest{c.OOM, proto.Bytes(c.Tried), run.Lines.requests.At(c.OOMAt)},
			Reached: fmt.Sprintf("%.1f %%", 100*float64(c.Ended)/float64(ops))}
		if c.To < math.MaxInt64 {
			d.To = min(mebi(c.To)-2, p.High)
		}
		if d.From > p.High {
			continue
		}
		d.Doubt = asked.Doubt(proto.Bytes(d.To<<20), c.OOM)
		last := -ops
		for _, op := range c.Flushes {
			if op-last > ops/side {
				d.Flushes, last = append(d.Flushes, op), op
			}
		}
		d.Shown = d.From <= p.Quota && p.Quota <= d.To
		p.Cases = append(p.Cases, d)
		p.stripe(y, d)
	}
	if n := len(p.Strip); n > 0 && p.Strip[n-1].Kind == "dies" { // and so it does under all smaller quotas
		p.Strip[n-1].Height = round(side - p.Strip[n-1].Y)
	}
}

// bottomOf is where the picture begins, in MiB: at nothing, unless most of the memory
// is held all the time, as that of weights is. It would then press all that moves
// into a thin band.
func bottomOf(allocated []int64, low, top int64) int64 {
	later := slices.Sorted(slices.Values(allocated[len(allocated)/3:]))
	if len(later) == 0 {
		return 0
	}
	if always := mebi(later[len(later)/10]); always > top*6/10 {
		return min(low, always)
	}
	return 0
}

// stripe adds a case to the strip of outcomes; neighbours of one kind are one.
func (p *picture) stripe(y scale, d drawn) {
	if !p.Whole {
		return
	}
	bottom := y.at(float64(d.From << 20))
	if n := len(p.Strip); n > 0 && p.Strip[n-1].Kind == d.Kind() {
		s := &p.Strip[n-1]
		s.Height = round(max(bottom-s.Y, thinnest))
		return
	}
	top := y.at(float64((d.To + 2) << 20))
	if len(p.Strip) == 0 {
		top = 0
	}
	p.Strip = append(p.Strip, stripe{Y: round(top), Height: round(max(bottom-top, thinnest)), Kind: d.Kind()})
}
