package phasefit

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

const (
	// leastPivot is the share of a column's square that the other columns must leave unexplained, for it to count as
	// independent of them.
	leastPivot = 1e-11
	// leastSlope is how steeply the error must fall along a column of length 1, for that to be more than rounding.
	leastSlope = 1e-9
)

// equations are the normal equations of a least squares problem in which every row should add up to 1. A fit solves
// thousands of these with ten unknowns at most, and none may be negative, for which gonum has no solver.
type equations struct {
	gram [][]float64
	goal []float64
}

func newEquations(unknowns int) equations {
	e := equations{goal: make([]float64, unknowns)}
	e.gram = slices.Collect(slices.Chunk(make([]float64, unknowns*unknowns), unknowns))
	return e
}

func (e equations) add(row []float64) {
	for i, value := range row {
		e.goal[i] += value
		products := e.gram[i]
		for j, other := range row {
			products[j] += value * other
		}
	}
}

// without returns the equations for what is left once a column has taken an amount.
func (e equations) without(column int, amount float64) equations {
	e.goal = slices.Clone(e.goal)
	for i := range e.goal {
		e.goal[i] -= amount * e.gram[i][column]
	}
	return e
}

// solveNonNegative returns the best solution that has no negative value, and is 0 outside some columns. It is the
// active set method of Lawson and Hanson.
func (e equations) solveNonNegative(columns []int) []float64 {
	x := make([]float64, len(e.goal))
	for range 3 * len(columns) {
		next := e.findSteepest(x, columns)
		if next < 0 {
			break
		}
		active := lists.Keep(columns, func(i int) bool { return x[i] > 0 || i == next })
		if !e.improve(x, active) {
			columns = lists.Keep(columns, func(i int) bool { return i != next })
		}
	}
	return x
}

// findSteepest returns the unused column along which the error falls fastest, or -1 if it falls along none.
func (e equations) findSteepest(x []float64, columns []int) int {
	steepest := -1
	most := leastSlope
	for _, i := range columns {
		if x[i] > 0 || e.gram[i][i] == 0 {
			continue
		}
		slope := (e.goal[i] - dot(e.gram[i], x)) / math.Sqrt(e.gram[i][i])
		if slope > most+leastSlope {
			steepest = i
			most = slope
		}
	}
	return steepest
}

// improve moves x towards the best solution in the active columns, and leaves out each column that reaches 0 on the
// way. It reports false if the columns depend on each other.
func (e equations) improve(x []float64, active []int) bool {
	for {
		target, isSolved := e.solve(active)
		if !isSolved {
			return false
		}
		share := 1.0
		blocking := -1
		for _, i := range active {
			if target[i] < 0 && x[i] < share*(x[i]-target[i]) {
				share = x[i] / (x[i] - target[i])
				blocking = i
			}
		}
		for _, i := range active {
			x[i] = max(0, x[i]+share*(target[i]-x[i]))
		}
		if blocking < 0 {
			return true
		}
		x[blocking] = 0
		active = lists.Keep(active, func(i int) bool { return i != blocking })
	}
}

// solve returns the best solution in some columns, by Gaussian elimination. It fails if they depend on each other.
func (e equations) solve(columns []int) (x []float64, isSolved bool) {
	n := len(columns)
	rows := slices.Collect(slices.Chunk(make([]float64, n*(n+1)), n+1))
	for r, i := range columns {
		for c, j := range columns {
			rows[r][c] = e.gram[i][j]
		}
		rows[r][n] = e.goal[i]
	}
	for r, i := range columns {
		if rows[r][r] <= leastPivot*e.gram[i][i] {
			return nil, false
		}
		for _, below := range rows[r+1:] {
			factor := below[r] / rows[r][r]
			for c := r; c <= n; c++ {
				below[c] -= factor * rows[r][c]
			}
		}
	}
	x = make([]float64, len(e.goal))
	for r, i := range slices.Backward(columns) {
		rest := rows[r][n]
		for c := r + 1; c < n; c++ {
			rest -= rows[r][c] * x[columns[c]]
		}
		x[i] = rest / rows[r][r]
	}
	return x, true
}

func dot(a, b []float64) (sum float64) {
	for i, value := range a {
		sum += value * b[i]
	}
	return sum
}
