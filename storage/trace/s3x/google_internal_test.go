package s3x

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace"
)

// TestGoogle: Google Cloud Storage is given an MD5, since the client refuses to
// send it any other checksum. All connections go to a server of this test.
func TestGoogle(t *testing.T) {
	var got http.Header
	stand := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = r.Header.Clone()
		w.Header().Set("ETag", `"1"`)
	}))
	defer stand.Close()
	d, err := New(Config{URL: "http://storage.googleapis.com", Bucket: "traces", Region: "auto", AccessKey: "GOOG1", SecretKey: "hush"})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	d.transport.Base().Proxy = nil
	d.transport.Base().DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", stand.Listener.Addr().String())
	}
	if err := d.Put(t.Context(), "traces/one", bytes.NewReader([]byte("a trace")), trace.Info{Size: 7}); err != nil {
		t.Fatal(err)
	}
	if got.Get("Content-Md5") == "" || got.Get("X-Amz-Checksum-Crc32c") != "" || got.Get("X-Amz-Trailer") != "" {
		t.Errorf("%v", got)
	}
	for c, want := range map[Config]string{
		{URL: "https://storage.googleapis.com"}:                           ChecksumMD5,
		{URL: "https://storage.googleapis.com", Checksum: ChecksumCRC32C}: ChecksumCRC32C,
		{URL: "https://s3.example"}:                                       ChecksumCRC32C,
		{URL: "https://s3.example", Checksum: ChecksumMD5}:                ChecksumMD5,
	} {
		if c.checksum() != want {
			t.Errorf("%+v: %s", c, c.checksum())
		}
	}
}
