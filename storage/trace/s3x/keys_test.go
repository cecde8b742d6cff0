package s3x_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/s3x"
)

// withoutAWS takes away what this machine's own user has of AWS, and names a file
// for its keys that is not there.
func withoutAWS(t *testing.T) (file string) {
	t.Helper()
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE",
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_CONTAINER_AUTHORIZATION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "")
	}
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(dir, "config"))
	file = filepath.Join(dir, "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	return file
}

// role is AWS's address for the keys of a machine's role, as EC2 has it.
func role(t *testing.T, access, secret, token string) (url string, asked *atomic.Int32) {
	t.Helper()
	asked = &atomic.Int32{}
	const path = "/latest/meta-data/iam/security-credentials/"
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "session") })
	mux.HandleFunc("GET "+path+"{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "fleet") })
	mux.HandleFunc("GET "+path+"fleet", func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": %q, "Token": %q, "Expiration": %q}`,
			access, secret, token, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL, asked
}

// TestKeysOfAWS: a store takes keys from each place where people have them, and a
// role is asked only where the configuration says so.
func TestKeysOfAWS(t *testing.T) {
	server := s3servertest.Start(t, s3servertest.Options{})
	const access, secret = s3servertest.AccessKey, s3servertest.SecretKey
	profile := func(name string) string {
		return fmt.Sprintf("[%s]\naws_access_key_id = %s\naws_secret_access_key = %s\n", name, access, secret)
	}
	roleURL, asked := role(t, access, secret, "")
	for name, tc := range map[string]struct {
		env  map[string]string
		file string
		from string
		role bool // is asked
		want string
	}{
		"variables":       {env: map[string]string{"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret}, from: s3x.KeysFromAWS},
		"a file":          {file: profile("default"), from: s3x.KeysFromAWS},
		"another profile": {file: profile("fleet"), env: map[string]string{"AWS_PROFILE": "fleet"}, from: s3x.KeysFromAWS},
		"a role":          {from: s3x.KeysFromRole, role: true},
		"before a role":   {file: profile("default"), from: s3x.KeysFromRole},
		"nowhere":         {from: s3x.KeysFromAWS, want: "the AWS variables: not found"},
		"wrong ones":      {env: map[string]string{"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": "no"}, from: s3x.KeysFromAWS, want: "does not belong to access key"},
	} {
		t.Run(name, func(t *testing.T) {
			file := withoutAWS(t)
			for name, value := range tc.env {
				t.Setenv(name, value)
			}
			if err := os.WriteFile(file, []byte(tc.file), 0o600); err != nil {
				t.Fatal(err)
			}
			before := asked.Load()
			d, err := s3x.Open(t.Context(), s3x.Config{URL: server.URL(), Bucket: "traces", KeysFrom: tc.from, RoleURL: roleURL})
			if tc.want != "" {
				if !errors.Is(err, trace.ErrRefused) || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), secret) {
					t.Errorf("%v", err)
				}
			} else if err != nil {
				t.Fatal(err)
			} else {
				defer d.Close()
				body := []byte("a trace")
				if err := d.Put(t.Context(), "traces/one", bytes.NewReader(body), trace.Info{Size: 7}); err != nil {
					t.Error(err)
				}
			}
			if got := asked.Load() > before; got != tc.role {
				t.Errorf("the role was asked: %t", got)
			}
		})
	}
}

// TestSessionToken: temporary keys sign with the token that belongs to them.
func TestSessionToken(t *testing.T) {
	var seen atomic.Value
	store := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen.Store(r.Header.Get("X-Amz-Security-Token")) }))
	defer store.Close()
	open := func(c s3x.Config) {
		t.Helper()
		c.URL, c.Bucket, c.Region = store.URL, "traces", "us-east-1"
		d, err := s3x.Open(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
	}
	withoutAWS(t)
	url, _ := role(t, "ASIA1", "hush", "of the role")
	if open(s3x.Config{KeysFrom: s3x.KeysFromRole, RoleURL: url}); seen.Load() != "of the role" {
		t.Errorf("sent %q", seen.Load())
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "ASIA2")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hush")
	t.Setenv("AWS_SESSION_TOKEN", "of the variables")
	if open(s3x.Config{KeysFrom: s3x.KeysFromAWS}); seen.Load() != "of the variables" {
		t.Errorf("sent %q", seen.Load())
	}
}

// TestKeysAreRenewed: a pod proves itself with the token in its file, and keys that
// have ended are replaced without a restart. One server stands for AWS and the store.
func TestKeysAreRenewed(t *testing.T) {
	const (
		ended  = "2001-01-01T00:00:00Z"
		asJSON = `{"AccessKeyId": "ASIA", "SecretAccessKey": "hush", "Token": %q, "Expiration": %q}`
		asXML  = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
<Credentials><AccessKeyId>ASIA</AccessKeyId><SecretAccessKey>hush</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials>
</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`
	)
	var seen atomic.Value
	mux := http.NewServeMux()
	mux.HandleFunc("/traces/", func(_ http.ResponseWriter, r *http.Request) { seen.Store(r.Header.Get("X-Amz-Security-Token")) })
	mux.HandleFunc("GET /pod", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, asJSON, r.Header.Get("Authorization"), ended)
	})
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, asXML, r.FormValue("WebIdentityToken"), ended)
	})
	aws := httptest.NewServer(mux)
	defer aws.Close()
	for variable, content := range map[string]string{
		"AWS_WEB_IDENTITY_TOKEN_FILE":            "",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "",
		"AWS_SHARED_CREDENTIALS_FILE":            "[default]\naws_access_key_id = ASIA\naws_secret_access_key = hush\naws_session_token = ",
	} {
		t.Run(variable, func(t *testing.T) {
			withoutAWS(t)
			file := filepath.Join(t.TempDir(), "token")
			t.Setenv(variable, file)
			t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", aws.URL+"/pod")
			d, err := s3x.New(s3x.Config{URL: aws.URL, Bucket: "traces", Region: "us-east-1", KeysFrom: s3x.KeysFromRole, RoleURL: aws.URL})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			for _, token := range []string{"first", "second"} {
				if err := os.WriteFile(file, []byte(content+token), 0o600); err != nil {
					t.Fatal(err)
				}
				if err := d.Put(t.Context(), "traces/one", strings.NewReader("a trace"), trace.Info{Size: 7}); err != nil || seen.Load() != token {
					t.Errorf("signed with %q, want %q: %v", seen.Load(), token, err)
				}
			}
		})
	}
}

// TestProfileThatAssumesARole: nobody else's keys stand in for the role's, and the manual's way works.
func TestProfileThatAssumesARole(t *testing.T) {
	var seen atomic.Value
	store := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen.Store(r.Header.Get("X-Amz-Security-Token")) }))
	defer store.Close()
	withoutAWS(t)
	roleURL, asked := role(t, "ASIA1", "hush", "of the machine")
	exported := filepath.Join(t.TempDir(), "exported.json")
	profiles := "[default]\naws_access_key_id = AKIA\naws_secret_access_key = hush\n" +
		"[profile team]\nrole_arn=arn:aws:iam::123456789012:role/fleet\nsource_profile = default\n" +
		"[profile fleet]\ncredential_process = cat " + exported + "\n"
	if err := errors.Join(os.WriteFile(os.Getenv("AWS_CONFIG_FILE"), []byte(profiles), 0o600),
		os.WriteFile(exported, []byte(`{"Version": 1, "AccessKeyId": "ASIA2", "SecretAccessKey": "hush", "SessionToken": "of the role"}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	config := s3x.Config{URL: store.URL, Bucket: "traces", Region: "us-east-1", KeysFrom: s3x.KeysFromRole, RoleURL: roleURL}
	t.Setenv("AWS_PROFILE", "team")
	if _, err := s3x.Open(t.Context(), config); !errors.Is(err, s3x.ErrAssumedRole) || seen.Load() != nil {
		t.Errorf("a profile with role_arn: %v", err)
	}
	t.Setenv("AWS_PROFILE", "fleet")
	d, err := s3x.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	if seen.Load() != "of the role" || asked.Load() > 0 {
		t.Errorf("signed with %q; the machine's role was asked %d times", seen.Load(), asked.Load())
	}
}
