package s3x_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
	"github.com/oomfleet/oomfleet/storage/trace/s3x"
)

func TestKeepsDeleted(t *testing.T) {
	if open(t, config(s3servertest.Start(t, s3servertest.Options{}), "traces")).KeepsDeleted(t.Context()) {
		t.Error("a bucket without versioning keeps what is deleted")
	}
	// The bundled server has neither versions nor lifecycle rules.
	const expiry = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
	const keepsOne = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays>" +
		"<NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
	for _, c := range []struct {
		versioning, rule, refusal string
		want                      bool
	}{
		{refusal: "NoSuchLifecycleConfiguration", want: true},
		{refusal: "AccessDenied"},
		{versioning: "Suspended", refusal: "NoSuchLifecycleConfiguration"},
		{rule: "<Status>Enabled</Status><Filter><Prefix>traces/</Prefix></Filter>" + expiry},
		{rule: "<Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter>" + expiry, want: true},
		{rule: "<Status>Enabled</Status><Prefix>logs/</Prefix>" + expiry, want: true},
		{rule: "<Status>Enabled</Status><Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>" + expiry, want: true},
		{rule: "<Status>Enabled</Status>" + expiry},
		{rule: "<Status>Enabled</Status>" + keepsOne, want: true},
		{rule: "<Status>Disabled</Status>" + expiry, want: true},
		{rule: "<Status>Enabled</Status><Expiration><Days>7</Days></Expiration>", want: true},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Query().Has("versioning"):
				fmt.Fprint(w, "<VersioningConfiguration><Status>"+cmp.Or(c.versioning, "Enabled")+"</Status></VersioningConfiguration>")
			case c.refusal != "":
				http.Error(w, "<Error><Code>"+c.refusal+"</Code></Error>", http.StatusNotFound)
			default:
				fmt.Fprint(w, "<LifecycleConfiguration><Rule>"+c.rule+"</Rule></LifecycleConfiguration>")
			}
		}))
		d, err := s3x.New(s3x.Config{URL: server.URL, Bucket: "traces", Region: "us-east-1", AccessKey: "a", SecretKey: "b"})
		if err != nil {
			t.Fatal(err)
		}
		if got := d.KeepsDeleted(t.Context()); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
		d.Close()
		server.Close()
	}
}
