package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestEstimatesLieBetweenTheSweptCells(t *testing.T) {
	// The job needs its 300 MiB of weights, and 2 MiB for each pair of positions.
	square := func(sizes ...[2]int) quota.Adviser {
		var all records
		for _, s := range sizes {
			all = append(all, cell(s[0], s[1], recorded(700), certified(300+2*s[0]*s[0]*s[1])))
		}
		return fleetOf(all...)
	}
	swept := square([2]int{10, 1}, [2]int{30, 1}, [2]int{10, 2}, [2]int{30, 2}, [2]int{10, 6}, [2]int{30, 6}, [2]int{20, 3}, [2]int{30, 3}, [2]int{40, 8})
	twoTorches := fleetOf(cell(100, 1, recorded(700), certified(1000), onTorch("2.6.0")), cell(200, 1, recorded(700), certified(2000)))
	checkAnswers(t, []question{
		{"exact for one power of the length", swept, job(20, 2), "neighbour 1900 2744 3460"},
		{"and between two batch sizes", swept, job(30, 4), "neighbour 7500 11200 11916"},
		{"its own row starts higher, so the rows around it are better", swept, job(10, 3), "neighbour 900 1234 1950"},
		{"below the range", swept, job(5, 2), "neighbour 700 932 1648"},
		{"for the process", swept, job(20, 2, process), "neighbour 2600 2744 3460"},
		{"an asked margin is added to the allowance", swept, job(5, 2, margin(0)), "neighbour 700 900 1616"},
		{"only a larger batch is long enough", swept, job(35, 2), "neighbour 25900 38984 39700"},
		{"batch 1 says nothing about batch 2", square([2]int{10, 1}, [2]int{10, 3}), job(10, 2), "neighbour 900 1234 1950"},
		{"no larger size", swept, job(41, 1), "not_covered"},
		{"expandable segments hardly fragment", fleetOf(cell(100, 1, withConf(expands), recorded(700), certified(1000))), job(50, 1, conf(expands)), "neighbour 1000 1084 1800"},
		{"cells of another kind of quota", fleetOf(cell(100, 1, ofProcess, recorded(700), certified(1700))), job(50, 1), "neighbour 1000 1384 2100"},
		{"cells of another torch are passed over", twoTorches, job(50, 1), "neighbour 2000 2894 3610"},
		{"unless it is the job's", twoTorches, job(50, 1, torch("2.6")), "neighbour 1000 1384 2100"},
	})
}

func TestCheckRunsRaiseSizesThatWereNotRun(t *testing.T) {
	with := func(checks ...*registry.Record) quota.Adviser {
		return fleetOf(append(checks, cell(64, 1, recorded(700), certified(380)), cell(256, 1, recorded(700), certified(812)))...)
	}
	// The model gives length 192 a boundary of 636 MiB, and a cap of 668 MiB.
	ran := func(round, limit int) *registry.Record {
		return cell(192, 1, recorded(700), predicted(636), settled(proto.CellPredicted, 636), checked(round, limit))
	}
	bisected := cell(100, 1, recorded(700), failedAt(600), settled(proto.CellBisected, 900), checked(1, 600))
	checkAnswers(t, []question{
		{"an exact prediction", withModels(with(ran(1, 668))), job(128, 1), "program 492 522 1238"},
		{"a prediction that was far too high", withModels(with(ran(1, 800))), job(128, 1), "program 492 548 1264"},
		{"a miss that was not tested again", withModels(with(ran(1, 530))), job(128, 1), "program 492 652 1368"},
		{"does not raise a size that was run", withModels(with(ran(1, 530))), job(256, 1), "boundary 812 822 1538"},
		{"an estimate", with(), job(128, 1), "neighbour 492 618 1334"},
		{"an estimate after a miss of twice the size", with(bisected), job(128, 1), "neighbour 492 1236 1952"},
		{"the size that missed has its boundary", with(bisected), job(100, 1), "boundary 900 910 1626"},
		{"a run that filled the card raises nothing", withModels(with(cell(300, 1, filledCard, checked(1, 900)))), job(128, 1), "program 492 522 1238"},
	})
}

func TestSizesAroundAMisfitGetNoCap(t *testing.T) {
	with := func(misfit *registry.Record) quota.Adviser {
		return withModels(fleetOf(misfit, cell(128, 4, recorded(700)), cell(256, 1, recorded(700), certified(812)), cell(200, 2, recorded(700)), cell(400, 8, recorded(700))))
	}
	hole := with(cell(200, 4, filledCard))
	smallCard := withModels(fleetOf(cell(256, 1, recorded(700), lastRun(func(r *registry.Run) { r.Meters.DeviceTotal = new(2000 * mib) }), certified(812)), cell(500, 1, filledCard)))
	checkAnswers(t, []question{
		{"the size itself", hole, job(200, 4), "nothing_fits"},
		{"just above a length that ran", hole, job(129, 4), "nothing_fits"},
		{"just below a longer one that ran", hole, job(399, 8), "nothing_fits"},
		{"above a batch size that ran", hole, job(200, 3), "nothing_fits"},
		{"under all drivers", hole, job(200, 3, driver("all")), "nothing_fits"},
		{"among the inputs of a loop", hole, job(0, 4, lengths(100, 500, 50)), "nothing_fits"},
		{"below the hole", hole, job(127, 4), ""},
		{"above it", hole, job(401, 4), ""},
		{"beside it", hole, job(199, 2), ""},
		{"other settings", hole, job(200, 4, conf(expands)), ""},
		{"a misfit that the model foresees says how much it needs", smallCard, job(500, 1), "program 1778 1910 2626"},
		{"and leaves smaller sizes alone", smallCard, job(300, 1), ""},
	})
}

// An RTX 4060 is taken to have a context of 157 MiB and an H100 one of 688 MiB, which is 532 MiB more on the grid.
func TestAnswersForALargerCardHoldItsLargerContext(t *testing.T) {
	small := onGPU("NVIDIA GeForce RTX 4060")
	ofCaps, ofProcesses := fleetOf(cell(100, 1, small, recorded(150), certified(1000))), fleetOf(cell(100, 1, small, ofProcess, recorded(150), certified(1150)))
	on := func(name string) jobEdit { return func(j *answer.Job) { j.CardName = name } }
	for name, q := range map[string]question{
		"a tested cap":              {fleet: ofCaps, job: job(100, 1, margin(0))},
		"converted for the process": {fleet: ofCaps, job: job(100, 1, margin(0), process)},
		"a tested process":          {fleet: ofProcesses, job: job(100, 1, margin(0), process)},
		"an estimate":               {fleet: ofProcesses, job: job(50, 1, margin(0), process)},
	} {
		own, _ := q.fleet.Answer(q.job)
		on("H100")(&q.job)
		lent, err := q.fleet.Answer(q.job)
		more := lent.Reserve - own.Reserve
		isOnlyOutside := more == 532*mib && lent.Outside-own.Outside == more && lent.AllocatorCap == own.AllocatorCap
		if err != nil || !isOnlyOutside || lent.Quota != lent.Boundary+lent.Margin {
			t.Errorf("%s: %+v on its own card, and %+v on the other: %v", name, own.Amounts, lent.Amounts, err)
		}
	}
	if r, _ := fleetOf(cell(100, 1, recorded(700), certified(1000))).Answer(job(100, 1, on("RTX 4060"))); r.Outside != 700*mib {
		t.Errorf("a smaller card gets a context of %s, which nobody measured", r.Outside)
	}
}
