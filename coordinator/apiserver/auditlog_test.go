package apiserver_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/security/secret"
	"github.com/oomfleet/oomfleet/proto"
)

// auditedCluster is a leader and a follower that share a log.
type auditedCluster struct {
	*cluster
	keys             keyring
	log              *syncBuffer
	leader, follower *httptest.Server
	read             int // lines that newLine has returned
}

func newAuditedCluster(t *testing.T) *auditedCluster {
	c := &auditedCluster{cluster: newCluster(t), keys: newKeyring(t), log: &syncBuffer{}}
	c.leader = c.guarded("n1", c.keys, c.log, httptest.NewServer, api.Access{})
	c.follower = c.guarded("n2", c.keys, c.log, httptest.NewServer, api.Access{})
	return c
}

func (c *auditedCluster) send(token secret.Text, method, url, body string) rawAnswer {
	return c.requestWith(http.Header{"Authorization": {"Bearer " + token.Reveal()}}, method, url, body)
}

// newLine checks that there is exactly one new audit line, and that it has these parts.
func (c *auditedCluster) newLine(parts ...string) string {
	c.Helper()
	lines := regexp.MustCompile(`(?m)^time=\S+ level=INFO msg=audit .*$`).FindAllString(c.log.String(), -1)
	if c.read++; len(lines) != c.read {
		c.Fatalf("%d audit lines, want %d:\n%s", len(lines), c.read, c.log)
	}
	for _, part := range parts {
		if !strings.Contains(lines[c.read-1], part) {
			c.Errorf("%q is not in %s", part, lines[c.read-1])
		}
	}
	return lines[c.read-1]
}

func TestEveryWriteIsAuditedOnce(t *testing.T) {
	c := newAuditedCluster(t)
	for _, r := range routes(t, c.cluster, c.leader.URL) {
		if r.method == http.MethodGet || r.path == "/v1/reports" { // see TestJobTokenReportsThroughAFollower
			continue
		}
		c.send(c.keys.admin, r.method, c.leader.URL+r.path, "{}")
		c.newLine("token=t.admin method="+r.method+" path="+r.path+" from=127.0.0.1 status=", " result=")
		c.send(c.keys.admin, r.method, c.follower.URL+r.path, "{}")
		c.newLine("token=t.admin", "path="+r.path, "forwarded_for=127.0.0.1")
	}
	c.send(c.keys.read, "GET", c.follower.URL+"/v1/sweeps?consistent=true", "")
	c.send(c.keys.admin, "GET", c.follower.URL+"/v1/backup?consistent=true", "")
	c.newLine("token=t.admin method=GET path=/v1/backup", "result=ok")
}

func TestAuditSaysWhatWasDone(t *testing.T) {
	c := newAuditedCluster(t)
	body, _ := json.Marshal(api.Submission{Source: source("[128]", "580.1") + "# password\n", Set: []string{"name=test"}, Origin: proto.OriginMeasured})
	var reply struct{ Matrix proto.MatrixRef }
	if err := json.Unmarshal([]byte(c.send(c.keys.write, "POST", c.follower.URL+"/v1/sweeps", string(body)).body), &reply); err != nil {
		t.Fatal(err)
	}
	id := string(reply.Matrix.ID)
	line := c.newLine("token=t.write", "status=200 result=ok", "request.origin=measured", "reply.new=1", "reply.matrix.id="+id)
	if strings.Contains(line, "password") || strings.Contains(line, "name=test ") || strings.Contains(c.log.String(), c.keys.write.Reveal()) {
		t.Errorf("the matrix, its overrides or the token are in %s", line)
	}

	page := apiserver.InProcess(c.follower.Config.Handler, c.keys.write, "192.0.2.7:1234") // as the web UI asks
	if _, err := page.Cancel(t.Context(), reply.Matrix.ID); err != nil {
		t.Fatal(err)
	}
	c.newLine("token=t.write", "path=/v1/sweeps/"+id+"/cancel", "forwarded_for=192.0.2.7", "result=ok")
}

func TestUsersTextStaysTextInTheAuditLine(t *testing.T) {
	c := newAuditedCluster(t)
	c.send(c.keys.write, "POST", c.leader.URL+"/v1/sweeps/a%0Atime=now%20level=INFO%20msg=audit%20token=%22b%1B/cancel", "")
	c.newLine(`token=t.write method=POST path="/v1/sweeps/a\ntime=now level=INFO msg=audit token=\"b\x1b/cancel"`, "result=not_found")
	c.send(c.keys.write, "POST", c.leader.URL+"/v1/sweeps/"+strings.Repeat("x", 5000)+"/cancel?token=hidden", `{"token": "hidden"}`)
	if line := c.newLine("result=bad_request"); len(line) > 1000 || strings.Contains(line, "hidden") {
		t.Errorf("unchecked input is in %s", line)
	}
}

func TestFollowerAuditsWhatItsLeaderMayHaveDone(t *testing.T) {
	c := newAuditedCluster(t)
	c.guarded("n1", c.keys, c.log, func(http.Handler) *httptest.Server {
		return httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			panic(http.ErrAbortHandler)
		}))
	}, api.Access{})
	c.send(c.keys.write, "POST", c.follower.URL+"/v1/sweeps", "{}")
	c.newLine("token=t.write", "result=uncertain")
}

func TestRolesOfMaintenanceRoutes(t *testing.T) {
	c := newAuditedCluster(t)
	for path, forbidden := range map[string]bool{
		"/v1/agents/forget": true, "/v1/checks": false, "/v1/traces/heal": false, "/v1/retract": true,
	} {
		if got := c.send(c.keys.write, "POST", c.leader.URL+path, "{}"); (got.status == http.StatusForbidden) != forbidden {
			t.Errorf("%s with a write token: %d", path, got.status)
		}
	}
}

func TestRefusedWritesAreAudited(t *testing.T) {
	c := newAuditedCluster(t)
	c.send(c.keys.write, "POST", c.follower.URL+"/v1/retract", "{}")
	c.newLine("token=t.write method=POST path=/v1/retract", "status=403 result=forbidden")
	c.send(secret.Of("wrong"), "POST", c.leader.URL+"/v1/sweeps", "{}")
	c.newLine("token=- method=POST", "status=401")
	for range 100 {
		c.send(secret.Of("wrong"), "POST", c.leader.URL+"/v1/sweeps", "{}")
	}
	c.send(c.keys.read, "POST", c.leader.URL+"/v1/sweeps", "{}")
	if log := c.log.String(); strings.Count(log, "msg=audit") > 70 || !strings.Contains(log, "token=t.read") {
		t.Errorf("a stranger has filled the log, or has hidden a known token's attempt:\n%s", log)
	}
}

func TestAuditLeavesOutAnOriginThatIsIgnored(t *testing.T) {
	c := newAuditedCluster(t)
	body, _ := json.Marshal(api.Submission{Origin: proto.OriginMeasured, Remeasure: true})
	c.send(c.keys.write, "POST", c.leader.URL+"/v1/sweeps", string(body))
	if line := c.newLine("request.remeasure=true"); strings.Contains(line, "request.origin") {
		t.Error(line)
	}
}

func TestACredentialInAQuestionToMeasureIsNotLogged(t *testing.T) {
	const value = "hf_0123456789abcdefghij"
	c := newAuditedCluster(t)
	c.send(c.keys.write, "POST", c.leader.URL+"/v1/quota?seq_len=64&env=HF_TOKEN%3D"+value, "")

	c.newLine("path=/v1/quota")
	if strings.Contains(c.log.String(), value) {
		t.Errorf("the credential is in the log:\n%s", c.log)
	}
}
