package fit

import (
	"slices"

	"gonum.org/v1/gonum/mat"
)

// system holds one equation for each observation: what every term adds to the peak,
// and the peak, both relative to the peak's scale.
type system struct {
	names []string
	obs   []observation
	// equations have the same least-squares solutions as those of all observations,
	// whatever terms are taken: the right side is their last column.
	equations [][]float64
	// floor is the variance that rounding leaves however well the terms fit.
	floor float64
}

// block is how many equations are kept as they are. More are turned into a triangle
// (QR), so that 64 sets of terms cost 500,000 observations one factorization.
const block = 512

func newSystem(obs []observation, names []string) system {
	d := system{names: names, obs: obs}
	for _, o := range obs {
		d.floor += (o.round/o.scale)*(o.round/o.scale)/3 + relFloor*relFloor
		d.equations = append(d.equations, append(o.terms(names, make([]float64, 0, len(names)+1)), o.y/o.scale))
		if len(d.equations) == block && len(obs) > block {
			d.equations = triangle(d.equations)
		}
	}
	return d
}

// terms appends what one unit of each term is of the observation's scale.
func (o observation) terms(names []string, out []float64) []float64 {
	for _, name := range names {
		out = append(out, Variable(name, o.seqLen, o.batch)/o.scale)
	}
	return out
}

// triangle is R of a QR factorization: as many rows as columns, the same solutions.
func triangle(rows [][]float64) [][]float64 {
	var qr mat.QR
	qr.Factorize(denseOf(rows))
	var r mat.Dense
	qr.RTo(&r)
	out := make([][]float64, len(rows[0]), block)
	for i := range out {
		out[i] = mat.Row(nil, i, &r)
	}
	return out
}

// of returns the equations of some of the terms.
func (d system) of(names []string) (a [][]float64, b []float64) {
	a, b = make([][]float64, len(d.equations)), make([]float64, len(d.equations))
	for i, row := range d.equations {
		for _, name := range names {
			a[i] = append(a[i], row[slices.Index(d.names, name)])
		}
		b[i] = row[len(row)-1]
	}
	return a, b
}
