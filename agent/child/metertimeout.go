package child

import (
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
)

// timeoutMeter is a Meter that gives up on the one below it: a call into a driver
// that hangs cannot be interrupted, and keeps whoever waits for it. Of such
// calls one is left behind at most, as no other is made before it has ended.
type timeoutMeter struct {
	meter Meter
	limit time.Duration
	open  chan struct{} // holds one while a call lasts
}

func withTimeout(m Meter, limit time.Duration) *timeoutMeter {
	return &timeoutMeter{meter: m, limit: limit, open: make(chan struct{}, 1)}
}

// Identify implements Meter.
func (p *timeoutMeter) Identify() (probe.Identity, error) { return callWithin(p, p.meter.Identify) }

// Sample implements Meter.
func (p *timeoutMeter) Sample() (probe.Sample, error) { return callWithin(p, p.meter.Sample) }

// utilization is 0 for a meter that does not tell.
func (p *timeoutMeter) utilization() int {
	meter, ok := p.meter.(interface{ Utilization() int })
	if !ok {
		return 0
	}
	percent, _ := callWithin(p, func() (int, error) { return meter.Utilization(), nil }) // the next sample tells of a hang
	return percent
}

func callWithin[T any](p *timeoutMeter, call func() (T, error)) (T, error) {
	var value T
	var err error
	timeout := time.After(p.limit)
	answered := make(chan struct{})
	select {
	case p.open <- struct{}{}:
		go func() {
			value, err = call()
			<-p.open
			close(answered)
		}()
	case <-timeout:
		return *new(T), probe.Silent(p.limit)
	}
	select {
	case <-answered:
		return value, err
	case <-timeout:
		return *new(T), probe.Silent(p.limit)
	}
}
