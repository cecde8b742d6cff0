package runtable

import (
	"fmt"
	"strings"
	"testing"
)

func TestPeaksSideBySideAreFittedApart(t *testing.T) {
	for _, c := range []struct {
		text, want string
		columns    []string
	}{
		{"Seq len,Eager peak mem (MB),SDPA peak mem (MB),Mem saving (%)\n128,300,200,50\n256,OOM,400,/\n", "Eager=300 Eager=0 SDPA=200 SDPA=400", nil},
		{"seq_len,Mem eager (MB),Mem saved (MB),Mem BT (MB),CPU mem (MB)\n128,300,100,200,900\n", "eager=300 BT=200", nil},
		{"seq_len,fp16_allocated_mb,fp16_reserved_mb,int8_allocated_mb,int8_reserved_mb\n128,250,300,150,200\n", "fp-16=300 int-8=200", nil},
		{`[{"seq_len":128,"eager_peak_mb":300,"flash_peak_mb":200}]`, "eager=300 flash=200", nil},
		{"seq_len,ours,theirs\n128,200 MiB,300 MiB\n", "ours=200 theirs=300", []string{"peak_reserved=ours", "peak_reserved=theirs"}},
		{"seq_len,peak_mb,decode_mem_mb,prefill_mem_mb\n128,300,100,200\n", "=300", nil},
		{"x,y,metric_unit\n128,0.2,ms\n128,300,MB\n", "=0 =300", []string{"seq_len=x", "peak_reserved=y"}},
	} {
		table := mustRead(t, c.text, Options{Columns: c.columns})
		var got []string
		for _, r := range table.Rows {
			got = append(got, fmt.Sprintf("%s=%d", table.Groups[r.Group].Workload.Params["variant"], r.Point.Reserved>>20))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q: %v, want %s", c.text, got, c.want)
		}
	}
}

func TestSizesInTheNamesOfPeaks(t *testing.T) {
	for names, want := range map[string]string{
		"batch 1 peak (MiB),batch 4 peak (MiB)":     "0::B1:c0 0::B4:c0",
		"peak_mb_bs2_eager,peak_mb_bs2_flash":       "0:eager:B2:c0 1:flash:B2:c0",
		"peak unchunked (MB),peak chunk_size=64 MB": "0:unchunked:B1:c0 1::B1:c64",
		"B200 peak (MB),H200 peak (MB)":             "0:B-200:B1:c0 1:H-200:B1:c0",
	} {
		table := mustRead(t, "seq_len,"+names+"\n128,300,400\n", Options{})
		var got []string
		for _, r := range table.Rows {
			group := table.Groups[r.Group]
			got = append(got, fmt.Sprintf("%d:%s:B%d:c%d", r.Group, group.Workload.Params["variant"], r.Point.Batch, group.ChunkSize))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", names, got, want)
		}
	}
}

func TestARowIsNotTakenForTheHeader(t *testing.T) {
	const text = "metric,x_label,x_value,y_value,gpu\nmemory,sequence length,1024,64.3,A100\nmemory,sequence length,2048,128.3,A100\n"
	if _, err := Read([]byte(text), Options{}); err == nil || !strings.Contains(err.Error(), "line 1:") || !strings.Contains(err.Error(), "x_value") {
		t.Error(err)
	}
}

func TestOnlyARunBelowAPassedOneIsOdd(t *testing.T) {
	const passed = "seq_len,batch,peak_mb\n100,1,1100\n200,1,1200\n400,1,1400\n100,4,1400\n200,4,1800\n"
	for row, want := range map[string]bool{"400,4,OOM\n": false, "150,2,OOM\n": true} {
		all, err := mustRead(t, passed+row, Options{}).SplitGroups()[0].Fit()
		if err != nil || strings.Contains(strings.Join(all[0].Notes, "\n"), "no larger than") != want {
			t.Errorf("%q: %v, %v", row, all, err)
		}
	}
}
