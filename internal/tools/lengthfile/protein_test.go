package lengthfile

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const thirtyResidues = "MINPFHCDFITHPARSRPSWHPDSIAKTQS"

// proteinsOf returns each record's length, or its problem.
func proteinsOf(t *testing.T, text string) []string {
	t.Helper()
	var records []string
	_, err := EachProtein(strings.NewReader(text), func(r Record, problem string) error {
		if problem == "" {
			problem = fmt.Sprint(r.Length)
		}
		records = append(records, problem)
		return nil
	})
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return records
}

func TestAColumnOfLengthsMayHoldSequences(t *testing.T) {
	for _, text := range []string{
		"id,residues\na," + thirtyResidues + "\nb,MKV\n",
		"variant;Residue\na;" + strings.ToLower(thirtyResidues) + "\nb;mkv\n",
		"amino_acids\tid\n" + thirtyResidues + "*\ta\nMKV\tb\n",
		`[{"id": "a", "residues": "` + thirtyResidues + `"}, {"id": "b", "residues": "MKV"}]`,
	} {
		file, err := Read(strings.NewReader(text))
		if err != nil || !slices.Equal(file.Lengths, []int{3, 30}) || !strings.Contains(file.Taken, "sequences") {
			t.Errorf("%q: %+v, %v", text, file, err)
		}
		if got := proteinsOf(t, text); !slices.Equal(got, []string{"30", "3"}) {
			t.Errorf("%q: the proteins are %q", text, got)
		}
	}
}

func TestAnUnclearColumnIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"id,residues\na,MKVL\n":                          `call it "sequence"`,
		"id,residues\na,900\nb," + thirtyResidues + "\n": "must be a whole number",
		"id,residues\na," + thirtyResidues + "\nb,900\n": "must be a sequence",
	} {
		if _, err := Read(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestAnUnderscoreIsAStop(t *testing.T) {
	for sequence, want := range map[string]string{
		thirtyResidues + "_":          "30",
		thirtyResidues + "__":         "30",
		thirtyResidues + "_:MKV_":     "58",
		thirtyResidues + "_MKV_":      "after residue 30",
		"wild_type":                   `if it is a stop, write "*"`,
		"SEQUENCE_NOT_AVAILABLE_HERE": "is not a sequence",
	} {
		for _, before := range []string{">a\n", "name,sequence\na,"} {
			if got := proteinsOf(t, before+sequence+"\n"); len(got) != 1 || !strings.Contains(got[0], want) {
				t.Errorf("%q: got %q, want %q", before+sequence, got, want)
			}
		}
	}
}
