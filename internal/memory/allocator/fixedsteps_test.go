package allocator_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/epochstest"
)

// Trainer's --max-steps and --max-eval-samples make such a job.
func TestAFixedNumberOfStepsBesideADataSetIsPredictedExactly(t *testing.T) {
	steps, examples := epochstest.Steps(5), epochstest.Examples(100, 1)
	for name, s := range map[string]script{
		"fixed training":   {Epochs: 1, Train: steps, Validate: examples, Prepares: true},
		"fixed validation": {Epochs: 1, Train: examples, Validate: steps, Prepares: true},
	} {
		t.Run(name, func(t *testing.T) {
			family := build(t, recordSweep(s))

			for _, size := range [][2]int{{200, 9}, {333, 19}, {450, 30}} {
				if guesses := family.GuessesAt(size[0], size[1]); !guesses.KnowsSteps {
					t.Errorf("at %v the model does not know the steps: %+v", size, guesses)
				}
				if predicted, actual := replayBoth(t, family, s, size[0], size[1]); predicted != actual {
					t.Errorf("at %v the peaks are %v, want %v", size, predicted, actual)
				}
			}
		})
	}
}
