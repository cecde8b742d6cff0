package s3x

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/storage/trace"
)

// All connections go to a server of this test, whatever host they are for.
func TestRequestsAndLinksKeepTheConfiguredAWSHost(t *testing.T) {
	hosts := make(chan string, maxTries)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hosts <- r.Host
		w.Header().Set("ETag", `"1"`)
	}))
	defer server.Close()
	for host, want := range map[string]string{
		"s3.eu-west-1.amazonaws.com":                       "s3.eu-west-1.amazonaws.com",
		"s3.amazonaws.com":                                 "s3.eu-west-1.amazonaws.com",
		"s3.dualstack.eu-west-1.amazonaws.com":             "s3.dualstack.eu-west-1.amazonaws.com",
		"bucket.vpce-1a2b.s3.eu-west-1.vpce.amazonaws.com": "bucket.vpce-1a2b.s3.eu-west-1.vpce.amazonaws.com",
	} {
		config := Config{URL: "http://" + host, Bucket: "traces", Region: "eu-west-1", AccessKey: "a", SecretKey: "b"}
		d, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		d.transport.Base().Proxy = nil
		d.transport.Base().DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", server.Listener.Addr().String())
		}
		if err := d.Put(t.Context(), "traces/one", strings.NewReader("a trace"), trace.Info{Size: 7}); err != nil {
			t.Fatal(err)
		}
		if got := <-hosts; got != "traces."+want {
			t.Errorf("%s: the request went to %s", host, got)
		}
		link, err := d.Link(t.Context(), "traces/one", time.Minute) // with a region, this sends nothing
		if err != nil {
			t.Fatal(err)
		}
		if u, err := url.Parse(link.Reveal()); err != nil || u.Host != "traces."+want {
			t.Errorf("%s: the link is for %v (%v)", host, u, err)
		}
	}
}
