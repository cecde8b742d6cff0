package web

import "testing"

func TestFlagsStayWholeAndTextStaysText(t *testing.T) {
	got := keepFlagsWhole("run <b> --allow-untrusted")
	if want := `run &lt;b&gt; <span class="together">--allow-untrusted</span>`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
