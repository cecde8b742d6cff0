package quota

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/certs"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/jobspec"
	"github.com/oomfleet/oomfleet/internal/node"
	"github.com/oomfleet/oomfleet/internal/webhook"
)

const webhookHelp = `Run the mutating admission webhook for Kubernetes. It merges what "quota recommend
--format" prints into each new pod that asks by these annotations:

  oomfleet/workload, oomfleet/seq-len    required
  oomfleet/batch, oomfleet/chunk-size    default 1, and no chunks
  oomfleet/params                        KEY=VALUE,KEY=VALUE
  oomfleet/container                     needed when several have a GPU
  oomfleet/gpu, /driver, /card-memory    in place of the flags

The container must have the limit nvidia.com/gpu: 1 and no GPU memory limit of its
own. Allocator settings in its env are part of the question. Those in its image or
in envFrom cannot be seen: repeat them in env. The webhook chooses no node, so
where cards differ a pod selects its card and names it in oomfleet/gpu.

No pod is denied. Without an answer its spec stays as it is, and a warning and the
annotation oomfleet/skipped say why.

It serves /mutate, /healthz and /metrics (oomfleet_webhook_pods_total) over TLS, and
reads a renewed certificate without a restart. Whoever reaches it can read quotas.`

// webhookFlags are how the webhook runs, and what it asks where a pod does not say.
type webhookFlags struct {
	question quotaflags.Question
	form     formFlags
	listen   string
	files    certs.Files
	timeout  time.Duration
}

func (a *app) webhookCommand() *cobra.Command {
	f := webhookFlags{question: quotaflags.Question{Risk: 0.01}}
	c := &cobra.Command{Use: "webhook", Short: "Fill in the GPU memory of Kubernetes pods", Args: cobra.NoArgs, Long: webhookHelp,
		Example: "  fleetctl webhook --format hami --listen :8443 --cert-file tls.crt --key-file tls.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains([]string{jobspec.Kubernetes, jobspec.HAMi, jobspec.MPS}, f.form.Format) {
				return exitcode.Usagef("--format is %q, and must be kubernetes, hami or mps", f.form.Format)
			}
			if f.timeout <= 0 {
				return exitcode.Usagef("--timeout is %s, and must be more than 0", f.timeout)
			}
			if err := errors.Join(f.question.Check(false, false), f.form.check(&f.question, false)); err != nil {
				return err
			}
			return a.runWebhook(cmd.Context(), f)
		}}
	a.ServerFlag(c)
	fl := c.Flags()
	fl.StringVar(&f.form.Format, "format", jobspec.Kubernetes, "kubernetes, hami or mps")
	fl.StringVar(&f.listen, "listen", "127.0.0.1:8443", "host:port to serve at")
	fl.StringVar(&f.files.Cert, "cert-file", "", "PEM file of the webhook's certificate (required)")
	fl.StringVar(&f.files.Key, "key-file", "", "PEM file of its key (required)")
	fl.DurationVar(&f.timeout, "timeout", 3*time.Second, "how long a pod waits for the fleet; keep it below the webhook's timeoutSeconds")
	fl.StringVar(&f.question.GPU, "gpu", "", "GPU model (needed when several are known)")
	fl.StringVar(&f.question.Driver, "driver", "", "driver version (needed when several are known)")
	fl.StringVar(&f.question.Origin, "origin", "", "measured, imported or simulated; simulated numbers limit no pod unless named here")
	fl.StringVar(&f.question.Margin, "margin", "", "what to ask for above the boundary, like 64MiB (default: as quota recommend)")
	cli.AmountFlag(c, &f.form.cardMemory, "card-memory", "total memory of the card, as torch reports it (default: the card that the evidence is of)")
	c.MarkFlagRequired("cert-file")
	c.MarkFlagRequired("key-file")
	return c
}

func (a *app) runWebhook(ctx context.Context, f webhookFlags) error {
	if _, err := f.files.Server(); err != nil {
		return exitcode.WrongInput(err)
	}
	client, err := a.QuotaClient(ctx)
	if err != nil {
		return err
	}
	log, reg := a.Logger().With("component", "webhook"), node.NewMetrics()
	pods := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "oomfleet_webhook_pods_total", Help: "Pods that asked for a quota: filled or skipped."}, []string{"result"})
	reg.MustRegister(pods)
	mux := http.NewServeMux()
	mux.Handle("/", node.MetricsHandler(promhttp.HandlerFor(reg, promhttp.HandlerOpts{})))
	mux.Handle("POST /mutate", webhook.Handler{Timeout: f.timeout, Log: log,
		Count:  func(result string) { pods.WithLabelValues(result).Inc() },
		Answer: func(ctx context.Context, q webhook.Question) (jobspec.Spec, error) { return f.answer(ctx, client, q) }})
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("listen for the API server: %w: name another address with --listen", err)
	}
	log.Info("webhook started", "version", a.Version, "address", listener.Addr().String(), "format", f.form.Format)
	// API servers keep their connections, so the files are read for each new one.
	current := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return f.files.Server() }}
	return node.ServeHTTP(ctx, tls.NewListener(listener, current), mux)
}

// answer is what quota recommend prints for a pod's question.
func (f webhookFlags) answer(ctx context.Context, client *api.Client, pod webhook.Question) (jobspec.Spec, error) {
	q, form := f.question, f.form
	q.Workload, q.Params, q.Env = pod.Workload, pod.Params, pod.Env
	q.SeqLen, q.Batch, q.ChunkSize = pod.SeqLen, cmp.Or(pod.Batch, 1), pod.ChunkSize
	q.GPU, q.Driver = cmp.Or(pod.GPU, q.GPU), cmp.Or(pod.Driver, q.Driver)
	if pod.CardMemory != "" || q.GPU != f.question.GPU { // the flag's total is of the flag's card
		var err error
		if form.Card.Usable, err = cli.ParseAmountFlag("oomfleet/card-memory", pod.CardMemory); err != nil {
			return jobspec.Spec{}, err
		}
	}
	r, err := client.Quota(ctx, q.Values())
	if err == nil {
		err = jobspec.CheckEnforceable(r, q.Origin)
	}
	if err != nil {
		return jobspec.Spec{}, err
	}
	return jobspec.New(r, form.Options)
}
