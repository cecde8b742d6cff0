package sim

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/proto"
)

func TestEachOddityShowsInItsOwnMeters(t *testing.T) {
	type meters struct{ total, free, context, outside, allocated proto.Bytes }
	measure := func(cfg Config) meters {
		trial, err := Try(cfg, runner.Request{ID: "1", Workload: runner.Workload{Name: "esmfold"}, SeqLen: 128, Batch: 1,
			QuotaKind: "allocator", QuotaBytes: 20 << 30})
		if err != nil || !trial.Passed {
			t.Fatalf("%+v, %v", trial, err)
		}
		m := trial.Meters
		return meters{proto.Bytes(*m.DeviceTotal), proto.Bytes(*m.DeviceFreeBefore), proto.Bytes(*m.Context),
			proto.Bytes(*m.ProcessPeak - *m.PeakReserved), proto.Bytes(*m.PeakAllocated)}
	}
	plain := measure(Config{})
	for text, want := range map[string]meters{
		"ecc=1GiB":       {total: -proto.GiB, free: -proto.GiB},
		"context=64MiB":  {context: 64 * proto.MiB, outside: 64 * proto.MiB},
		"display=400MiB": {free: -400 * proto.MiB},
		"torch=2.12.0":   {allocated: OtherTorchExtra},
	} {
		var cfg Config
		if err := cfg.Odd.Set(text); err != nil {
			t.Fatal(err)
		}
		parsed, err := ParseFlags(cfg.Flags())
		if err != nil || parsed.Odd != cfg.Odd || parsed.UUID() != (Config{}).UUID() {
			t.Errorf("%s: its flags give %+v, %v", text, parsed, err)
		}
		m := measure(cfg)
		got := meters{m.total - plain.total, m.free - plain.free, m.context - plain.context, m.outside - plain.outside, m.allocated - plain.allocated}
		if (got.allocated-want.allocated).RoundUp(proto.MiB) <= 2*proto.MiB && got.allocated >= want.allocated-2*proto.MiB {
			got.allocated = want.allocated // another torch may choose blocks of other sizes
		}
		if got != want {
			t.Errorf("%s changes %+v, want %+v", text, got, want)
		}
		if hello := (Server{Config: cfg}).hello(); hello.TotalBytes != int64(m.total) || (hello.Torch == Torch) != (cfg.Odd.Torch == "") {
			t.Errorf("%s: hello is %+v", text, hello)
		}
	}
}

func TestWrongOddities(t *testing.T) {
	for text, want := range map[string]string{"ecc": "write it like", "fan=1": `"fan" is unknown`, "ecc=much": "much",
		"display=1000GiB": "between 0 and", "torch=new": "released version"} {
		if err := new(Oddities).Set(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
