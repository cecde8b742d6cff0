package matrix

// maxText bounds what parameters and variables come to over all cells, in bytes.
// Each cell carries its own, in the coordinators' memory, log and snapshots; a
// file of some KiB could else ask for gigabytes of them.
const maxText = 64 << 20

// weigh reports a sweep whose cells carry more text than coordinators keep.
func (r *reader) weigh(spec *Spec, cells int) {
	each := 0
	for _, t := range spec.targets {
		text, _ := t.workload.Command()
		each = max(each, len(t.workload.Name)+len(text))
	}
	params := 0
	for _, e := range spec.listParams() {
		params = max(params, len(e.text))
	}
	each += params
	variables := 0
	for _, sel := range append([]selection{spec.axes}, spec.include...) {
		for _, env := range sel.values[envAxis] {
			variables = max(variables, len(env.text))
		}
	}
	if total := (each + variables) * cells; total > maxText {
		r.fail(spec.axes.at, "the parameters and variables of %d cells come to %d MiB, with %d KiB for each; the limit is %d MiB: put long values into a file on the agents, or split the sweep",
			cells, total>>20, (each+variables+1023)>>10, maxText>>20)
	}
}
