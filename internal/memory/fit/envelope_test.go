package fit

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// Bounds that lie up to 5 % below a known curve must get an envelope that is no worse than that curve.
func TestEnvelopeIsTightAndNeverBelowABound(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 1))
	for range 200 {
		fixed, linear, cubic := 1e9*random.Float64(), 1e5*float64(random.IntN(3)), 30*float64(random.IntN(2))
		bounds := make([]Bound, 1+random.IntN(60))
		for i := range bounds {
			l, b := 1+random.IntN(4000), 1+random.IntN(16)
			curve := 1e6 + fixed + linear*Variable("BL", l, b) + cubic*Variable("BL3", l, b)
			bounds[i] = Bound{l, b, int64(math.Ceil(curve / (1 + 0.05*random.Float64())))}
		}
		terms, excess := Envelope(bounds)
		worst := 0.0
		for _, b := range bounds {
			sum := terms[0].Value
			for _, term := range terms[1:] {
				sum += term.Value * Variable(term.Name, b.SeqLen, b.Batch)
			}
			if worst = max(worst, sum/float64(b.Bytes)-1); math.Ceil(sum) < float64(b.Bytes) {
				t.Fatalf("%v is below %v", terms, b)
			}
		}
		if terms[0].Name != FixedTerm || excess > 0.0501 || math.Abs(excess-worst) > 1e-9 {
			t.Fatalf("%v lies up to %.4f above its bounds, and says %.4f", terms, worst, excess)
		}
	}
}

// A millionth of a byte for each B*L^3 would be exabytes here.
func TestEnvelopeStaysTightAtTheLargestSizes(t *testing.T) {
	var bounds []Bound
	for _, length := range []int{65_536, 1 << 20, 1 << 21, 3 << 20, proto.MaxSeqLen} {
		for _, batch := range []int{1, 4_096, 65_536} {
			curve := 1e8 + Variable("BL", length, batch)/32 + Variable("BL3", length, batch)/(1<<51)
			bounds = append(bounds, Bound{length, batch, int64(math.Ceil(curve))})
		}
	}
	if terms, excess := Envelope(bounds); excess > 0.001 {
		t.Errorf("%v lies up to %g above its bounds", terms, excess)
	}
}
