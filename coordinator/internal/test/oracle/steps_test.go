package oracle

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/upkeep"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var (
	submitNew   = &action{operation: "submit", weight: 14, do: (*oracle).submitNew}
	submitAgain = &action{operation: "submit", weight: 10, do: (*oracle).submitAgain}
	cancelOne   = &action{operation: "cancel", weight: 4, do: (*oracle).cancelOne}

	remeasureOutdated = &action{operation: "submit", weight: 3, do: (*oracle).remeasureOutdated}
)

// operatorActions has every write operation of the API.
var operatorActions = []*action{
	submitNew,
	submitAgain,
	remeasureOutdated,
	{operation: "submit", weight: 1, do: (*oracle).replacePolicy},
	{operation: "measure", weight: 4, do: (*oracle).measureOne},
	cancelOne,
	{operation: "repeat", weight: 1, do: (*oracle).repeatCells},
	{operation: "acknowledge", weight: 1, do: (*oracle).acknowledgeOne},
	{operation: "dismiss", weight: 3, do: (*oracle).dismissOne},
	{operation: "submit", weight: 3, do: (*oracle).checkQuietNight},
	{operation: "import", weight: 1, do: (*oracle).importFormula},
	{operation: "report", weight: 1, do: (*oracle).reportFailure},
	{operation: "retract", weight: 3, trust: endsTrust, do: (*oracle).retractOne},
	{operation: "retract", weight: 3, trust: endsTrust, do: (*oracle).removeOne},
	{operation: "retract", weight: 2, trust: suspendsTrust, do: (*oracle).removeSuperseded},
	{operation: "retract", weight: 5, changesJob: true, trust: endsTrust, do: (*oracle).takeBackWrongSweep},
	{operation: "check-gpus", weight: 1, trust: endsTrust, do: (*oracle).checkAllGPUs},
	{operation: "drain", weight: 1, do: (*oracle).drainOne},
	{operation: "forget", weight: 1, trust: endsTrust, do: (*oracle).forgetOffline},
	{operation: "heal", weight: 1, trust: endsTrust, do: (*oracle).healStore},
	{operation: "collect", weight: 1, do: (*oracle).collectGarbage},
	{operation: "confirm-backup", weight: 2, do: (*oracle).takeBackup},
	{operation: "restore", weight: 2, trust: endsTrust, do: (*oracle).restoreBackup},
	{operation: "join", weight: 1, do: (*oracle).joinCoordinator},
	{operation: "remove", weight: 1, do: (*oracle).removeCoordinator},
}

// listOperations returns the ids of the operations that the oracle's histories draw from.
func listOperations() []string {
	return lists.Distinct(operatorActions, func(a *action) string { return a.operation })
}

// oracleMatrix is a team's file.
type oracleMatrix struct {
	name             string
	lengths, batches []int
	env              map[string]string
	kind             proto.QuotaKind
	checks           int
	certify          string
	hasPolicy        bool
}

var (
	// oracleLengths are few, so that teams share them.
	oracleLengths = []int{toyfleet.HumpEnd, 40, 48, 56, 64, 80}
	expandable    = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}
	evalMode      = map[string]string{"MODE": "eval"}
)

func (o *oracle) drawMatrix() *oracleMatrix {
	kinds := append(slices.Repeat([]proto.QuotaKind{proto.QuotaAllocator}, 7), proto.QuotaProcess)
	m := &oracleMatrix{
		name:      fmt.Sprint("team-", len(o.matrices)+1),
		batches:   pick(o, []int{1}, []int{1}, []int{1}, []int{1, 2}, []int{2, 4}),
		env:       pick(o, nil, nil, nil, nil, expandable, evalMode),
		kind:      pick(o, kinds...),
		checks:    pick(o, proto.DefaultChecks, proto.DefaultChecks, proto.DefaultChecks, 4, 0),
		certify:   pick(o, "edges", "none"),
		hasPolicy: o.choice.IntN(4) == 0,
	}
	for _, i := range o.choice.Perm(len(oracleLengths))[:pick(o, 2, 2, 3)] {
		m.lengths = append(m.lengths, oracleLengths[i])
	}
	slices.Sort(m.lengths)
	if o.choice.IntN(12) == 0 { // so many cells that most are only predicted
		m.lengths = nil
		for length := toyfleet.HumpEnd; length <= 64; length += 2 {
			m.lengths = append(m.lengths, length)
		}
		m.batches = []int{1, 2}
		m.certify = "none"
	}
	return m
}

func (m *oracleMatrix) isDense() bool { return len(m.lengths) > len(oracleLengths) }

func (m *oracleMatrix) file() toyfleet.Matrix {
	list := func(values []int) string { return strings.Join(lists.Map(values, strconv.Itoa), ", ") }
	file := toyfleet.Matrix{
		Name:   m.name,
		Axes:   fmt.Sprintf("seq_len: [%s], batch: [%s]", list(m.lengths), list(m.batches)),
		Search: fmt.Sprintf("checks: %d, certify: %s", m.checks, m.certify),
		More:   fmt.Sprintf("quota: {kind: %s}\n", m.kind),
	}
	for name, value := range m.env {
		file.Axes += fmt.Sprintf(", env: [{%s: %q}]", name, value)
	}
	if m.hasPolicy {
		file.More += toyfleet.WithPolicy
	}
	return file
}

func (m *oracleMatrix) String() string {
	file := m.file()
	more := strings.ReplaceAll(strings.TrimSpace(file.More), "\n", ", ")
	return fmt.Sprintf("%s (%s, %s, %s)", m.name, file.Axes, file.Search, more)
}

// submitFile submits a matrix with some flags, which it names for the story.
func (o *oracle) submitFile(m *oracleMatrix, remeasure, again bool) proto.MatrixID {
	text := m.String() + " is submitted"
	file := m.file()
	file.Remeasure = remeasure
	file.Again = again
	if remeasure {
		text += " with --remeasure"
	}
	if again {
		text += " with --again"
	}
	o.tell(text)
	o.matrices = lists.AddNew(o.matrices, m)
	o.isForgetting = remeasure && again
	id := o.SubmitToy(file)
	o.isForgetting = false
	o.submitted[id] = m
	return id
}

func (o *oracle) submitNew() string {
	o.submitFile(o.drawMatrix(), false, false)
	return ""
}

// pickMatrix returns a file that has been submitted, or else a new one.
func (o *oracle) pickMatrix() *oracleMatrix {
	if len(o.matrices) == 0 {
		return o.drawMatrix()
	}
	return pick(o, o.matrices...)
}

func (o *oracle) submitAgain() string {
	o.submitFile(o.pickMatrix(), o.choice.IntN(4) > 0, o.choice.IntN(3) == 0)
	return ""
}

func (o *oracle) replacePolicy() string {
	m := o.drawMatrix()
	m.name = o.pickMatrix().name
	m.hasPolicy = true
	o.submitFile(m, false, false)
	return ""
}

// remeasureOutdated does what fleetctl matrix submit --remeasure does without a file.
func (o *oracle) remeasureOutdated() string {
	o.tell("--remeasure is submitted without a file")
	o.StartRemeasure(coordinator.SubmitRequest{})
	return ""
}

// measureOne does what fleetctl quota recommend --measure does, within the sizes of a matrix or beyond them.
func (o *oracle) measureOne() string {
	m := o.pickMatrix()
	asked := oracleQuestion{
		Size:   facts.Size{SeqLen: toyfleet.HumpEnd + o.choice.IntN(64), Batch: pick(o, m.batches...)},
		model:  modelOf(pick(o, o.GPUs...)),
		driver: answer.AllDrivers,
		env:    pick(o, m.env, m.env, expandable),
		kind:   m.kind,
	}
	o.tell(fmt.Sprintf("%v is asked for with --measure", asked))

	_, err := o.Leader.Submit(o.T.Context(), coordinator.SubmitRequest{Question: new(asked.asQuota())})
	lacksAgent := answer.IsRefusal(err, answer.NotCovered)
	if !lacksAgent && !errors.Is(err, registry.ErrOldMember) {
		o.Must(err)
	}
	return ""
}

// isRefused reports whether the fleet has refused a command. Any other error ends the history.
func (o *oracle) isRefused(err error) bool {
	if errors.As(err, new(*coordinator.RefusedError)) {
		return true
	}
	o.Must(err)
	return false
}

func (o *oracle) listSweeps() []*registry.Sweep {
	sweeps := slices.Collect(maps.Values(o.Replica.View().Sweeps))
	slices.SortFunc(sweeps, func(a, b *registry.Sweep) int { return int(a.Index) - int(b.Index) })
	return sweeps
}

// pickSweep returns nil if there is none.
func (o *oracle) pickSweep() *registry.Sweep {
	sweeps := o.listSweeps()
	if len(sweeps) == 0 {
		return nil
	}
	return pick(o, sweeps...)
}

// isRunning reports whether a sweep is still at work, with its cells or its check runs.
func (o *oracle) isRunning(sweep *registry.Sweep) bool {
	view := o.Replica.View()
	checks, _ := view.CheckProgress(view.Sweeps[sweep.ID])
	return checks.Left > 0 || new(registry.Tally).Summary(view, sweep).State == registry.SweepRunning
}

func (o *oracle) cancel(sweep *registry.Sweep) {
	o.tell(fmt.Sprintf("sweep %s is cancelled", sweep.ID))
	o.mayLoseRunsOf(sweep)
	_, err := o.Leader.Cancel(o.T.Context(), sweep.ID)
	o.isRefused(err)
}

func (o *oracle) cancelOne() string {
	if running := lists.Keep(o.listSweeps(), o.isRunning); len(running) > 0 {
		o.cancel(pick(o, running...))
	}
	return ""
}

func (o *oracle) repeatCells() string {
	sweep := o.pickSweep()
	if sweep == nil {
		return ""
	}
	o.tell(fmt.Sprintf("a cell of sweep %s is repeated", sweep.ID))
	request := coordinator.RepeatRequest{Of: sweep.ID, Cells: sweep.Cells[:1], Repeats: 2}
	_, err := o.Leader.Repeat(o.T.Context(), request)
	o.isRefused(err)
	return ""
}

func (o *oracle) acknowledgeOne() string {
	sweep := o.pickSweep()
	if sweep == nil {
		return ""
	}
	o.isRefused(o.Leader.Acknowledge(o.T.Context(), sweep.ID, "operator", nil))
	return fmt.Sprintf("sweep %s is acknowledged", sweep.ID)
}

// importFormula imports one that is far too low, and may retract it again.
func (o *oracle) importFormula() string {
	formula := coordinatortest.Importable()
	formula.Group.Workload = proto.Workload{Name: toyfleet.Workload}
	_, err := o.Leader.Import(o.T.Context(), []proto.Coefficients{formula})
	o.Must(err)
	if o.choice.IntN(2) == 0 {
		return "a formula is imported"
	}
	imported := coordinator.FormulaGroup{Group: formula.Group, QuotaKind: formula.QuotaKind}
	_, err = o.Leader.Retract(o.T.Context(), coordinator.RetractRequest{Imports: []coordinator.FormulaGroup{imported}})
	o.Must(err)
	return "a formula is imported, and retracted"
}

// reportFailure says that a job ran out of memory under its quota, which may or may not be so.
func (o *oracle) reportFailure() string { return o.reportAbout(o.drawQuestion(o.pickMatrix())) }

func (o *oracle) reportAbout(q oracleQuestion) string {
	a, err := o.openAdviser().Recommend(q.asQuota())
	if err != nil || a.AllocatorCap == 0 {
		return ""
	}
	question := jobreport.Question{Workload: toyfleet.Workload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		Env: q.env, SeqLen: q.SeqLen, Batch: q.Batch}
	report := jobreport.Report{Question: question, Cap: a.AllocatorCap, Outcome: jobreport.OutOfMemory}
	o.Leader.TakeJobReport(report, "team")
	return fmt.Sprintf("a job of length %d at batch %d reports that it ran out of memory", q.SeqLen, q.Batch)
}

// retract takes back at most so many cells of a sweep, as fleetctl matrix retract does. It reports whether it did.
func (o *oracle) retract(sweep *registry.Sweep, most int) bool {
	report, _ := o.Replica.View().Report(sweep.ID)
	request := coordinator.RetractRequest{Sweep: sweep.ID}
	for _, cell := range report.Cells {
		if coordinator.CanRetract(cell) && len(request.Cells) < most {
			request.Cells = append(request.Cells, cell.ID)
		}
	}
	o.tell(fmt.Sprintf("%d of the %d cells of sweep %s are retracted", len(request.Cells), len(sweep.Cells), sweep.ID))
	return o.takeBack(sweep, request)
}

func (o *oracle) remove(sweep *registry.Sweep) bool {
	if o.isRunning(sweep) || o.Replica.View().Sweeps[sweep.ID].Standing() {
		o.cancel(sweep)
	}
	o.tell(fmt.Sprintf("sweep %s is removed", sweep.ID))
	return o.takeBack(sweep, coordinator.RetractRequest{Sweep: sweep.ID, Remove: true})
}

func (o *oracle) takeBack(sweep *registry.Sweep, request coordinator.RetractRequest) bool {
	o.mayLoseRunsOf(sweep)
	_, err := o.Leader.Retract(o.T.Context(), request)
	if o.isRefused(err) {
		o.tell(err.Error())
		return false
	}
	return true
}

func (o *oracle) retractOne() string {
	if sweep := o.pickSweep(); sweep != nil {
		o.retract(sweep, pick(o, 1, len(sweep.Cells)))
	}
	return ""
}

func (o *oracle) removeOne() string {
	if sweep := o.pickSweep(); sweep != nil {
		o.remove(sweep)
	}
	return ""
}

// removeSuperseded removes a sweep whose file has been measured again since.
func (o *oracle) removeSuperseded() string {
	sweeps := lists.Keep(o.listSweeps(), func(s *registry.Sweep) bool { return !s.Cancelled && !o.isRunning(s) })
	for i, old := range sweeps {
		supersedes := func(later *registry.Sweep) bool {
			return later.Remeasured && later.Search == old.Search && slices.Equal(later.Cells, old.Cells)
		}
		if !old.Standing() && slices.ContainsFunc(sweeps[i+1:], supersedes) {
			o.remove(old)
			break
		}
	}
	return ""
}

// takeBackWrongSweep checks property 3: the job has too small weights during one sweep, which is then taken back.
func (o *oracle) takeBackWrongSweep() string {
	if len(o.steps) > 1 {
		o.work(untilAtRest)
	}
	right := o.Toy.Model
	o.Toy.Weights = 200 * proto.MiB
	o.tell("by mistake, the job gets weights of 200 MiB")
	m := pick(o, o.drawMatrix(), o.pickMatrix())
	began := o.Replica.Index
	id := o.submitFile(m, o.choice.IntN(2) == 0, true)
	o.work(pick(o, 2, 5, untilAtRest, untilAtRest))
	o.Toy.Model = right
	o.tell("the job gets its right weights back")
	sweep := o.Replica.View().Sweeps[id]
	isAnotherNewOne := func(s *registry.Sweep) bool { return s != sweep && s.Index > began }
	isAlone := !slices.ContainsFunc(o.listSweeps(), isAnotherNewOne)
	var isTakenBack bool
	if o.choice.IntN(2) == 0 {
		isTakenBack = o.remove(sweep)
	} else {
		if o.isRunning(sweep) {
			o.cancel(sweep)
		}
		// A cell that an earlier sweep has too may go on running, and cannot be retracted until it has finished.
		isFinished := len(new(registry.Tally).InWork(o.Replica.View(), o.Replica.View().Sweeps[id])) == 0
		isTakenBack = o.retract(sweep, len(sweep.Cells)) && isFinished
	}
	if isTakenBack && isAlone {
		o.takeBackRunsSince(began)
	}
	return ""
}

func (o *oracle) checkAllGPUs() string {
	o.StartCheck()
	return "all GPUs are checked"
}

func (o *oracle) drainOne() string {
	online := o.Online()
	if len(online) < 2 {
		return ""
	}
	g := pick(o, online...)
	_, err := o.Leader.Drain(o.T.Context(), g.ID, time.Minute)
	o.Must(err)
	o.SignOff(g)
	return fmt.Sprintf("%s is drained", g.ID)
}

func (o *oracle) forgetOffline() string {
	offline := lists.Keep(o.GPUs, func(g *toyfleet.GPU) bool { return g.Offline })
	if len(offline) == 0 {
		return ""
	}
	o.GPUs = o.Online()
	_, err := o.Leader.Forget(o.T.Context(), lists.Map(offline, func(g *toyfleet.GPU) proto.AgentID { return g.ID }))
	o.Must(err)
	o.Departed = nil
	return describeGPUs(offline) + " is forgotten"
}

func (o *oracle) healStore() string {
	o.tell("the trace store is healed")
	healing, err := o.Leader.Heal(o.T.Context(), false)
	o.Must(err)
	if len(healing.Cells) > 0 {
		o.mayLoseAllRuns()
	}
	return ""
}

func (o *oracle) collectGarbage() string {
	_, err := o.Leader.Collect(o.T.Context(), coordinator.CollectRequest{Keep: upkeep.LeastKeep, Force: true})
	o.isRefused(err)
	return "unused traces are deleted"
}

func (o *oracle) takeBackup() string {
	o.backup = new(o.Replica.View())
	o.backUpTruth()
	o.Must(o.Propose(registry.Command{NoteBackup: &registry.NoteBackup{}}))
	return "a backup is taken"
}

func (o *oracle) restoreBackup() string {
	if o.backup == nil {
		return o.takeBackup()
	}
	o.tell("the backup is restored")
	o.Must(o.Replica.Restore(*o.backup))
	o.restoreTruth()
	o.announce()
	return ""
}

func (o *oracle) joinCoordinator() string {
	o.Must(o.SetMember("new", registry.NewestCommandVersion()))
	return "a coordinator joins"
}

func (o *oracle) removeCoordinator() string {
	for id := range o.Replica.View().Members {
		gone := &registry.SetMember{Member: registry.Member{ID: id}}
		_, err := o.Replica.Propose(o.T.Context(), registry.Command{Version: 1, SetMember: gone})
		o.Must(err)
	}
	return "the other coordinators are removed"
}

// drawSize returns one within the range of a matrix. Half of them are its own.
func (o *oracle) drawSize(m *oracleMatrix) facts.Size {
	within := func(values []int) int {
		if o.draw.IntN(3) == 0 {
			return values[o.draw.IntN(len(values))]
		}
		return values[0] + o.draw.IntN(values[len(values)-1]-values[0]+1)
	}
	return facts.Size{SeqLen: within(m.lengths), Batch: within(m.batches)}
}
