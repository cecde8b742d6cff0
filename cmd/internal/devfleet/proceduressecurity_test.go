//go:build long

package devfleet

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/freeport"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// TestSecurityProcedures follows docs/security.md and the reference on keys, on one fleet. Beside the poller, one
// webhook runs throughout.
func TestSecurityProcedures(t *testing.T) {
	t.Parallel()
	s := newSite(t, siteOptions{})
	askWebhook := s.startWebhook()

	s.procedure("token files that differ", func() {
		// It gets nightly's team.
		s.sh("fleetctl token new --role write --name ci --team admin --output ci.token --add a/tokens")
		s.sh("put a/tokens host-a host-b")
		s.awaitStatus("warning: the token file of c differs from that of a and b")
		s.sh("put a/tokens $coordinators")
	})
	s.procedure("the audit line", func() {
		s.sh("fleetctl matrix submit nightly.yaml --origin simulated --token-file ci.token")
		s.expect(s.sh("cat ../machines/*/oomfleet-coordinator@*.log"),
			`msg=audit .*token=ci method=POST path=/v1/sweeps from=.* status=200 result=ok`)
	})
	s.procedure("teams", func() {
		s.follow("security.md", "Teams")
		s.expect(s.sh("! fleetctl matrix submit nightly.yaml --origin simulated --token-file proteins-ci.token"),
			"belongs to the team")
	})
	s.procedure("replacing a token", func() {
		s.sh("cp scheduler.token old.token")
		s.follow("security.md", "Replacing a token", s.awaitPoller)
		for _, host := range []string{"host-a", "host-b", "host-c"} {
			s.expect(s.sh("! fleetctl matrix list --token-file old.token --server https://"+host+":7400"), "revoked")
		}
		askWebhook()
	})
	s.procedure("an authority of your own", func() {
		s.follow("security.md", "Certificates")
		own := certs.Files{CA: s.file("pki/ca.pem"), Cert: s.file(s.here("pki/host-a.pem")),
			Key: s.file(s.here("pki/host-a.key"))}
		_, err := own.Verify(s.here("host-a"))
		s.must(err)
	})
	s.procedure("renewing certificates", func() {
		before := s.servedCertificates()
		s.follow("security.md", "Renewing certificates")
		s.awaitOtherCertificates(before)
	})
	s.procedure("changing the authority", func() {
		s.sh("cp admin/ca.pem old.pem")
		s.follow("reference/security.md", "Changing the authority", func() {
			s.follow("security.md", "Renewing certificates")
		})
		s.expect(s.sh("! fleetctl matrix list --ca old.pem"), "unknown certificate authority")
		askWebhook()
		// Open connections would hide a process that still trusts only the old authority.
		s.sh("ssh root@host-a systemctl restart oomfleet-queue oomfleet-store")
		s.unit("restart", s.leader())
		s.awaitStatus("leads; 3 of 3")
		s.measureAgain()
		askWebhook()
	})
	s.procedure("agents' keys", func() {
		s.words = append(s.words, "--role agent", "--role agent --simulated")
		s.follow("security.md", "Agents' keys")
		s.awaitAgents()
		s.sh("fleetctl agents drain gpu-02") // so that the new key does the work
		s.measureAgain()
		s.sh("ssh root@gpu-02 systemctl restart oomfleet-agent@0")
	})
	s.procedure("changing a NATS key", func() {
		s.sh("cp b/queue.nk old.nk")
		s.follow("reference/services.md", "Changing a NATS key")
		s.awaitStatus("nothing needs attention")
		s.expect(s.sh("! OOMFLEET_QUEUE_NKEY_FILE=$PWD/old.nk ssh root@host-b runuser -u oomfleet "+
			"fleetctl config check"), "refuses these credentials")
	})
}

// startWebhook runs the webhook with the tool's token and authority. It returns a function that sends it a pod.
func (s *site) startWebhook() (ask func()) {
	address, err := freeport.Address()
	s.must(err)
	s.sh("fleetctl secure authority --dir hook; fleetctl secure certificate --dir hook --name hook --host 127.0.0.1")
	s.startTool(newLines(), s.program, "webhook", "--listen", address, "--origin", "simulated", "--timeout", "1m",
		"--driver", RecordedDriver, "--cert-file", s.file("hook/hook.pem"), "--key-file", s.file("hook/hook.key"))
	trusted, err := certs.Files{CA: s.file("hook/ca.pem")}.Client()
	s.must(err)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: trusted, DisableKeepAlives: true}}
	const review = `{"request": {"uid": "u", "operation": "CREATE", "kind": {"kind": "Pod"}, "object": {
		"metadata": {"annotations": {"oomfleet/workload": "esmfold", "oomfleet/seq-len": "128"}},
		"spec": {"containers": [{"name": "a", "resources": {"limits": {"nvidia.com/gpu": "1"}}}]}}}}`
	ask = func() {
		s.t.Helper()
		var answer []byte
		await(s.t, "the webhook listens", func() bool {
			response, err := client.Post("https://"+address+"/mutate", "application/json", strings.NewReader(review))
			if err == nil {
				defer response.Body.Close()
				answer, err = io.ReadAll(response.Body)
			}
			return err == nil
		})
		var got struct{ Response struct{ Patch []byte } }
		s.must(json.Unmarshal(answer, &got))
		s.expect(string(got.Response.Patch), "per_process_memory_fraction")
	}
	ask()
	return ask
}

// servedCertificates returns the serial number of the certificate at each coordinator's API, and at the store.
func (s *site) servedCertificates() map[string]string {
	trusted, err := certs.Files{CA: s.file("admin/ca.pem")}.Client()
	s.must(err)
	serials := map[string]string{}
	for _, address := range []string{"host-a:7400", "host-b:7400", "host-c:7400", "host-a:7070"} {
		conn, err := tls.Dial("tcp", s.here(address), trusted)
		s.must(err)
		serials[address] = conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
		conn.Close()
	}
	return serials
}

func (s *site) awaitOtherCertificates(before map[string]string) {
	for address, serial := range before {
		await(s.t, address+" shows a new certificate", func() bool { return s.servedCertificates()[address] != serial })
	}
}
