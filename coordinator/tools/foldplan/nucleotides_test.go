package foldplan

import (
	"strings"
	"testing"
)

func TestShortNucleotidesAreSkippedAndPeptidesAreNot(t *testing.T) {
	for wantSkipped, records := range map[bool][]string{
		true: {
			"9XYZ_2|Chain B|DNA (22-MER)|synthetic construct\nATACTAGGGAAGCTCCCCGTGG", "x\nCGCGAATTCGCG", "x\ngaattc", "x\nUGAGGUAGUAGGUUGUAUAGUU",
			"x\nTTAGGGTTAGGGTTAGGG", "1ABC_2|Chain B|DNA (5'-D(*CP*GP*CP*GP*CP*G)-3')\nCGCGCG", "1abc_B mol:na length:8\nAAAAAAAA",
			"806R\nGGACTACHVGGGTWTCTAAT", "515F primer\nGTGYCAGCMGCCGCGGTAA", "ssDNA_1\nTTTTTTTTTT", "1ABC_3|Chain C|RNA\nGGXCAGCC", "x\nMKVLAAGIEQ:ATACTAGGGAAGCTCC",
			"signal peptide, coding sequence\nATGAAACGCATTAGCACCACCATTACCACCACCATCRCC",
		},
		false: {
			"oxytocin\nCYIQNCPLG", "x\nGAGAGAGAGAGA", "x\nAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA", "x\nGGGGSGGGGSGGGGS", "x\nGAT", "x\nAATAATAATAAT",
			"my peptide\nACGTCAGT", "DNA polymerase fragment\nMKRGRARKW", "RNA-binding motif\nRGGRGGGG", "x\nMKVLAAGIEQ:GGGGG", "internal\nGGCGG",
			"x\nGCCSDPRCAWRC", "selenoprotein\nGCUGEL", "MHC class I|DNA vaccine epitope\nSIINFEKL",
		},
	} {
		for _, record := range records {
			in := must(ReadInput(strings.NewReader(">protein\nMKVLE\n>"+record), nil, 100))
			if skipped := len(in.skipped) == 1 && strings.Contains(in.skipped[0].Why, "DNA"); skipped != wantSkipped {
				t.Errorf("%q: skipped %v", record, in.skipped)
			}
		}
	}
}
