package foldplan

import (
	"fmt"
	"strings"
	"testing"
)

func TestReadInputNamesAndSkips(t *testing.T) {
	dna := strings.Repeat("ACGT", 10)
	for text, want := range map[string]string{ // name=length of each protein, then the skipped ones
		">a\nMKV*\n>b\nSequence unavailable\n>c\nMK\nNA\n":                                                                   "a=3 c=4 -b",
		">a\nMKV.\n>b\nMK.VW\n>c\nM*K\n>d\n>e\nXXX\n>f\nCC(=O)O\n>g\n" + dna:                                                 "a=3 -b -c -d -e -f -g",
		">a\n1 mkvlaawhed cmkvl\n":                                                                                           "a=15",
		">b1, score=1.5, seed=5\nMKV\n>T=0.1, sample=1, score=0.9\nMK/W\n":                                                   "b1=3 b1_T0.1_sample1=28",
		">b1, T=0.1, seed=1, num_res=3\nMKV\n>b1, id=2, T=0.1, seed=1\nMKW\n":                                                "b1=3 b1_id2=3",
		"Rank,Design,Length,Sequence\n1,t_mpnn2,9,MKV\n2,t_mpnn5,,MK\n3,t_mpnn7,,\n":                                         "t_mpnn2=3 t_mpnn5=2 -t_mpnn7",
		"name,sequence\na,\nb,MKV\nc,#N/A\nd,M*K\ne,not found\n":                                                             "b=3 -a -c -d -e",
		"heavy,light,tm\nEVQL,DIQ,61.0\nQVQL,NA,66.5\n,,70\n":                                                                "protein_1=32 protein_2=4 -protein_3",
		"id\tVH_seq\tVL_seq\tVH_length\tVL_length\nx\tEVQL\tDIQ\t4\t3\n":                                                     "x=32",
		"design,target,binder_sequence,target_sequence\nd1,PD1,MKV,WW\n":                                                     "d1=30",
		"id,chain_A,chain_B,chain_C\nx,MK,VW,HE\n":                                                                           "x=56",
		">design:0 n:1|mpnn:1.4|plddt:0.8\nMK/W\n":                                                                           "design0_n1=28",
		",design,n,mpnn,seq\n0,3,0,1.1,MKV\n1,3,1,1.2,MKW\n":                                                                 "design3_n0=3 design3_n1=3",
		"design_name,full_sequence,num_residues\nd,MKV,3\n":                                                                  "d=3",
		"mutant,mutated_sequence,DMS_score\nM1A,AKV,0.5\nM1C,TBD,\n":                                                         "M1A=3 -M1C",
		"Therapeutic,HeavySequence,LightSequence\nx,EVQL,na\n":                                                               "x=4",
		"antibody_id,vh_protein_sequence,vl_protein_sequence,hc_protein_sequence,lc_protein_sequence\nx,EV,DI,EVAST,DIRTV\n": "x=29",
		"sequence_heavy,sequence_alignment_aa_heavy,sequence_light,sequence_alignment_aa_light\nGAGGTG,EV,GACATC,DI\n":       "protein_1=29",
		`[{"name": "a", "heavy": "EV", "light": "DI"}, {"name": "b", "heavy": null}]`:                                        "a=29 -b",
	} {
		in, err := ReadInput(strings.NewReader(text), nil, 100)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		var got []string
		for _, p := range in.proteins {
			got = append(got, fmt.Sprintf("%s=%d", p.name, p.length))
		}
		for _, s := range in.skipped {
			got = append(got, "-"+s.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: %v, want %s", text, got, want)
		}
	}
	if _, err := ReadInput(strings.NewReader(">gene\n"+dna), nil, 100); err == nil || !strings.Contains(err.Error(), "DNA") {
		t.Errorf("a file without a protein: %v", err)
	}
}

func TestNoteNamesTheColumnThatCounts(t *testing.T) {
	in := must(ReadInput(strings.NewReader("Length,Sequence\n9,MKV\n"), nil, 100))
	if notes := strings.Join(in.notes, "\n"); !strings.Contains(notes, `"Sequence"`) || strings.Contains(notes, `"Length"`) {
		t.Error(notes)
	}
}

func TestNoteNamesAColumnOfProteinsThatIsNotFolded(t *testing.T) {
	for cell, named := range map[string]bool{strings.Repeat("MKVLE", 8): true, strings.Repeat("ACGT", 10): false, "HER2": false} {
		in := must(ReadInput(strings.NewReader("heavy,light,Antigen\nEVQL,DIQ,"+cell+"\n"), nil, 100))
		if notes := strings.Join(in.notes, "\n"); strings.Contains(notes, `not those in "Antigen"`) != named {
			t.Errorf("%s: %s", cell, notes)
		}
	}
}

func TestDecomposedAccentsStayInFileNames(t *testing.T) {
	if name := "Gu\u0308ve"; safeStem(name) != name {
		t.Errorf("%q", safeStem(name))
	}
}

func TestManyFilesGetOnlyFiveNotes(t *testing.T) {
	in := NewInput(nil, 100)
	for i := range 7 { // each note names another column
		table := fmt.Sprintf("heavy,light,Antigen%d\nEVQL,DIQ,%s\n", i, strings.Repeat("MKVLE", 8))
		if err := in.Read(fmt.Sprint(i, ".csv"), strings.NewReader(table)); err != nil {
			t.Fatal(err)
		}
	}
	if len(in.notes) != 5 {
		t.Errorf("got %d notes, want 5: %q", len(in.notes), in.notes)
	}
}
