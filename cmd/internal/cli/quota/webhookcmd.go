package quota

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/cmd/internal/webhook"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

const webhookHelp = `Run the mutating admission webhook for Kubernetes. A new pod asks by annotations:

  oomfleet/workload, oomfleet/seq-len    required; 60..384 for many inputs in one process
  oomfleet/batch, oomfleet/chunk-size    default 1, and no chunks
  oomfleet/params                        KEY=VALUE,KEY=VALUE
  oomfleet/container                     needed when several have a GPU
  oomfleet/gpu, /driver, /card-memory, /torch, /margin    in place of the flags

The container needs the limit nvidia.com/gpu: 1 or nvidia.com/gpu.shared: 1, and gets

  kubernetes  PyTorch's cap; dra is the same
  hami        nvidia.com/gpumem
  mps         MPS's limit, if a replica is large enough (--mps-replicas)
  kai         PyTorch's cap, and KAI's annotation gpu-memory in place of its whole GPU

KAI and HAMi share out nvidia-smi's total, which includes what the driver keeps. So
gpu-memory is a few percent above the reserve. HAMi's request is also its limit, so
lower its devicePlugin.deviceMemoryScaling as quota recommend --format hami says.

KAI denies pods with gpu-memory unless it was installed with global.gpuSharing=true,
which is not its default. With --kai-account the webhook reads that setting from KAI's
kai-config. If sharing is off or unknown, a pod gets the cap and keeps its whole GPU.

A container with a resource claim (DRA) in place of that limit gets PyTorch's cap in
every format. So does a pod with its own gpu-memory or gpu-fraction. The webhook cannot
read claims: it warns unless the pod names a large enough template from --format dra.

If the container's env has PYTHONPATH (empty, or the image's value), the webhook adds a
file there that sets the cap in bytes under any PyTorch. Otherwise the cap is a fraction of
the card. PyTorch before 2.10 ignores that, so such a pod then stays as it is. Its version
is that in oomfleet/torch, or else the one that was measured, or --torch if that is older.
A swept job that reads or sets PyTorch's allocator settings itself needs the file too.
Pods under KAI's resource isolator need the file, since they see only their part of the card.
If --kai-account shows that the isolator is on, a pod without PYTHONPATH keeps its whole GPU.

That file also explains an out-of-memory error, and reports to the addresses in --server.
The pod is given those and the certificates of --ca, but must bring its own token.

Allocator settings in env are part of the question, and so are the variables that the job
was swept under. Those in the image or in envFrom cannot be seen: repeat them in env.
A pod whose command changes the allocator's settings, or drops the PYTHONPATH that loads
its cap, stays as it is. So does one whose command starts several processes: with &, in a
pipeline, or with a count other than 1 for torchrun, mpirun and the like. The file notices
others when they run.

The quota is for the card that the pod selects, by nodeSelector or a required affinity:
with nvidia.com/gpu.product, a cloud's label for the model, or its machine type. If the
labels do not tell, name the card in oomfleet/gpu. Azure's label for an A10 does not, since
it may mean a part of one. A pod that selects none may land on any model in the fleet, or
on that of --gpu. For several models it gets the largest quota, and needs PYTHONPATH
unless the format is hami or mps. With hami, the annotations nvidia.com/use-gputype and
nvidia.com/nouse-gputype choose among the models as well. A container with its own
nvidia.com/gpumem keeps that, and is told if the job needs more.

The annotation oomfleet/assumes says how the job must load its model, and which
oomfleet/params ask for another way. oomfleet/note says that its cap was just too low for
another job of that size.

The webhook denies no pod. Without an answer its spec stays as it is, and a warning and
the annotation oomfleet/skipped say why. That goes for every answer that is not trusted too.

It serves /mutate, /healthz and /metrics (oomfleet_webhook_pods_total) over TLS, and
reads a renewed certificate, token or authority without a restart. Whoever reaches it can
read quotas.`

// webhookFlags are how the webhook runs, and what it asks where a pod does not say.
type webhookFlags struct {
	pluginFlags
	handler                   webhook.Handler
	models                    *fleetModels
	usesBuiltIn               bool
	listen                    string
	files                     certs.Files
	kaiAccount, kubernetesAPI string
}

func (a *app) webhookCommand() *cobra.Command {
	f := webhookFlags{pluginFlags: pluginFlags{question: quotaflags.Question{Risk: 0.01}}}
	f.models = &fleetModels{}
	c := &cobra.Command{Use: "webhook", Short: "Fill in the GPU memory of Kubernetes pods", Args: cobra.NoArgs, Long: webhookHelp,
		Example: "  fleetctl webhook --format hami --listen :8443 --cert-file tls.crt --key-file tls.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch h := f.handler; {
			case !slices.Contains([]string{jobspec.Kubernetes, jobspec.DRA, jobspec.HAMi, jobspec.MPS, webhook.KAI}, h.Format):
				return exitcode.Usagef("--format is %q, and must be kubernetes, dra, hami, mps or kai", h.Format)
			case f.kaiAccount != "" && (h.Format != webhook.KAI || !strings.HasPrefix(f.kubernetesAPI, "https://")):
				return exitcode.Usagef("--kai-account needs --format kai, and an https URL in --kubernetes-api")
			case h.Timeout <= 0:
				return exitcode.Usagef("--timeout is %s, and must be more than 0", h.Timeout)
			case h.MPSReplicas < 0:
				return exitcode.Usagef("--mps-replicas is %d, and must not be negative", h.MPSReplicas)
			}
			if err := errors.Join(f.question.Check(false, false), f.resolve()); err != nil {
				return err
			}
			return a.runWebhook(cmd.Context(), f)
		}}
	a.ServerFlag(c)
	a.TrustFlags(c)
	fl := c.Flags()
	fl.StringVar(&f.handler.Format, "format", jobspec.Kubernetes, "kubernetes, dra, hami, mps or kai")
	fl.Int64Var(&f.handler.MPSReplicas, "mps-replicas", 0, "replicas in the configuration of NVIDIA's device plugin")
	fl.StringVar(&f.kaiAccount, "kai-account", "", "`folder` with token and ca.crt of a service account that may read KAI's configuration")
	fl.StringVar(&f.kubernetesAPI, "kubernetes-api", "https://kubernetes.default.svc", "`URL` of the API server, for --kai-account")
	fl.StringVar(&f.listen, "listen", "127.0.0.1:8443", "host:port to serve at")
	fl.StringVar(&f.files.Cert, "cert-file", "", "PEM file of the webhook's certificate (required)")
	fl.StringVar(&f.files.Key, "key-file", "", "PEM file of its key (required)")
	fl.DurationVar(&f.handler.Timeout, "timeout", 3*time.Second, "timeout for getting a pod's quota; ranges of lengths get five times this, which must stay below the webhook's timeoutSeconds")
	fl.StringVar(&f.question.GPU, "gpu", "", "GPU model of pods that select none, beside those in the fleet")
	fl.StringVar(&f.question.Driver, "driver", "", "driver version (default: all that the GPUs have)")
	fl.StringVar(&f.question.Origin, "origin", "",
		"measured, imported or simulated; imported and simulated numbers limit no pod unless named here")
	fl.StringVar(&f.question.Margin, "margin", "", "memory to add to the boundary, like 64MiB (default: as quota recommend)")
	f.add(c)
	c.MarkFlagRequired("cert-file")
	c.MarkFlagRequired("key-file")
	return c
}

func (a *app) runWebhook(ctx context.Context, f webhookFlags) error {
	certificate, err := f.files.Watch(certs.Options{Log: a.EventLog()})
	if err != nil {
		return exitcode.WrongInput(err)
	}
	if f.kaiAccount != "" {
		trusted, err := certs.Files{CA: filepath.Join(f.kaiAccount, "ca.crt")}.Watch(certs.Options{Log: a.EventLog()})
		if err != nil {
			return exitcode.Usagef("--kai-account: %w", err)
		}
		client := &http.Client{Transport: certs.NewTransport(&http.Transport{}, trusted.Client)}
		f.handler.KAI = &webhook.KAIConfig{Client: client, Server: f.kubernetesAPI, TokenFile: filepath.Join(f.kaiAccount, "token")}
	}
	f.usesBuiltIn = a.ChoosesBuiltIn()
	client, err := a.QuotaClient()
	if err != nil {
		return err
	}
	log, reg := a.Logger().With("component", "webhook"), node.NewMetrics()
	pods := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "oomfleet_webhook_pods_total", Help: "Pods that asked for a quota: filled or skipped."}, []string{"result"})
	certificates := node.Certificates{"webhook": certificate}
	reg.MustRegister(pods, certificates.Metrics(ctx, "the webhook"))
	mux := http.NewServeMux()
	mux.Handle("/", node.MetricsHandler(promhttp.HandlerFor(reg, promhttp.HandlerOpts{})))
	h := f.handler
	h.Log, h.Torch = log, f.options.Torch
	h.Count = func(result string) { pods.WithLabelValues(result).Inc() }
	h.Answer = func(ctx context.Context, q webhook.Question) (jobspec.Spec, error) {
		return f.answer(ctx, client, q, a.fleetForPods())
	}
	mux.Handle("POST /mutate", h)
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("listen for the API server: %w: name another address with --listen", err)
	}
	a.EventLog().Info("webhook started", "version", a.Version, "address", listener.Addr().String(), "format", h.Format)
	if h.Format == webhook.KAI && h.KAI == nil {
		log.Warn("KAI denies the patched pods unless it was installed with global.gpuSharing=true; give --kai-account to have that checked")
	}
	if !f.usesBuiltIn && !a.FleetForJobs().ReachesOtherMachines() {
		log.Warn("pods cannot report; give --server an address that they reach")
	}
	return node.ServeHTTP(ctx, tls.NewListener(listener, certificate.Server()), mux)
}

// fleetForPods has the authorities' certificates in place of their file, which is read anew since it may be renewed.
func (a *app) fleetForPods() jobreport.Fleet {
	fleet := a.FleetForJobs()
	if fleet.CAFile != "" {
		fleet.CA, _ = certs.ReadCertificates(fleet.CAFile) // without them the pod runs, but sends no report
		fleet.CAFile = ""
	}
	return fleet
}
