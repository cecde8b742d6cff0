// Command oomfleet-s3 is an S3 server over a folder, for a fleet that has no S3
// service. `fleetctl store` starts it. It is a program of its own because the
// server's libraries would be a third of the time that fleetctl takes to build.
//
// Its keys are $OOMFLEET_S3_ACCESS_KEY and $OOMFLEET_S3_SECRET_KEY. Agents
// get weaker ones through $OOMFLEET_S3_AGENT_ACCESS_KEY and
// $OOMFLEET_S3_AGENT_SECRET_KEY, for the bucket in $OOMFLEET_S3_AGENT_BUCKET.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/oomfleet/oomfleet/deploy"
	"github.com/oomfleet/oomfleet/internal/bundled/s3server"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// version is set at build time (-X main.version=...).
var version = ""

func thisVersion() string { return cmp.Or(version, deploy.Version) }

func main() {
	cfg := s3server.Config{AccessKey: os.Getenv("OOMFLEET_S3_ACCESS_KEY"), SecretKey: os.Getenv("OOMFLEET_S3_SECRET_KEY")}
	cfg.Agent = s3server.Agent{
		AccessKey: os.Getenv("OOMFLEET_S3_AGENT_ACCESS_KEY"),
		SecretKey: os.Getenv("OOMFLEET_S3_AGENT_SECRET_KEY"),
		Bucket:    os.Getenv("OOMFLEET_S3_AGENT_BUCKET"),
	}
	flag.StringVar(&cfg.Dir, "dir", "", "data folder (required)")
	flag.StringVar(&cfg.Addr, "addr", "", "host:port (default: a free port of 127.0.0.1)")
	flag.StringVar(&cfg.Region, "region", "", "S3 region (default us-east-1)")
	flag.StringVar(&cfg.CertFile, "cert", "", "PEM file of the certificate, for TLS")
	flag.StringVar(&cfg.KeyFile, "key", "", "PEM file of the certificate's private key")
	ca := flag.String("ca", "", "PEM file of the authority that must have signed a renewed certificate")
	host := flag.String("host", "", "host name that a renewed certificate must have")
	child := flag.Bool("child", false, "print only the address, and exit when stdin closes")
	tell := flag.Bool("version", false, "print the version of this build")
	flag.Parse()
	if *tell {
		fmt.Fprintln(os.Stdout, "oomfleet-s3", thisVersion())
		return
	}
	if cfg.Dir == "" || flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	if cfg.CertFile != "" {
		if err := followCertificate(ctx, &cfg, *ca, certs.Options{Host: *host, Log: log}); err != nil {
			log.Warn("a renewed certificate will need a restart", "error", err)
		}
	}
	cfg.Ready = func(addr string) {
		log.Info("started", "role", "store", "version", thisVersion(), "address", addr, "data_dir", cfg.Dir)
	}
	if *child {
		stdout := os.Stdout // Run turns it to stderr
		cfg.Ready = func(addr string) { fmt.Fprintln(stdout, addr) }
		go func() { // ends with the process
			io.Copy(io.Discard, os.Stdin)
			stop()
		}()
	}
	err := s3server.Run(ctx, cfg)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "oomfleet-s3:", err)
		os.Exit(1)
	}
}

// followCertificate tells the server to read its certificate again whenever a good new one is in place.
func followCertificate(ctx context.Context, cfg *s3server.Config, ca string, options certs.Options) error {
	for _, path := range []*string{&cfg.CertFile, &cfg.KeyFile, &ca} { // the server changes the working directory
		if absolute, err := filepath.Abs(*path); err == nil && *path != "" {
			*path = absolute
		}
	}
	certificate, err := certs.Files{CA: ca, Cert: cfg.CertFile, Key: cfg.KeyFile}.Watch(options)
	if err != nil {
		return err
	}
	if err := checkPlainPEM(cfg); err != nil {
		return err
	}
	reload := make(chan struct{})
	cfg.Reload = reload
	go certificate.Run(ctx, func() { // ends with the process
		if err := checkPlainPEM(cfg); err != nil {
			fmt.Fprintln(os.Stderr, "oomfleet-s3: still using the previous certificate:", err)
			return
		}
		reload <- struct{}{}
	})
	return nil
}

// checkPlainPEM refuses the encodings that package certs takes but the gateway, which opens the files itself, does not.
func checkPlainPEM(cfg *s3server.Config) error {
	if _, err := tls.LoadX509KeyPair(cfg.CertFile, cfg.KeyFile); err != nil {
		return fmt.Errorf("save %s and %s as UTF-8 without a byte order mark: %w", cfg.CertFile, cfg.KeyFile, err)
	}
	return nil
}
