package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
)

// internalCommand holds the hidden subcommands: this binary executed again as a
// server of `fleetctl dev`, as the guard of a runner, as a job's sandbox or as a simulated GPU.
func (a *app) internalCommand() *cobra.Command {
	c := &cobra.Command{Use: "internal", Short: "Processes that fleetctl starts itself", Hidden: true}
	c.AddCommand(a.natsCommand(), a.s3Command(), a.guardCommand(), a.simRunnerCommand(), a.simRunCommand(), a.virtualCommand(), a.ManCommand())
	c.AddCommand(a.sandboxCommand(), a.leftoversCommand())
	return c
}

// ready tells the parent that a server can be used: one line on stdout.
func (a *app) ready(address string) { fmt.Fprintln(a.Out, address) }

func (a *app) natsCommand() *cobra.Command {
	var cfg natsserver.Config
	c := &cobra.Command{Use: "nats", Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		cfg.Ready = a.ready
		cfg.Log = a.Logger()
		return natsserver.Run(untilParentEnds(cmd.Context()), cfg)
	}}
	c.Flags().StringVar(&cfg.Dir, "dir", "", "data folder")
	c.Flags().StringVar(&cfg.Addr, "addr", "", "host:port")
	c.Flags().StringVar(&cfg.UsersFile, "users", "", "file with nats-server's authorization block")
	c.Flags().StringVar(&cfg.CertFile, "cert", "", "PEM file of the certificate, for TLS")
	c.Flags().StringVar(&cfg.KeyFile, "key", "", "PEM file of the certificate's private key")
	return c
}

func (a *app) s3Command() *cobra.Command {
	return &cobra.Command{Use: "s3", DisableFlagParsing: true, RunE: func(_ *cobra.Command, args []string) error {
		return execS3(append([]string{"--child"}, args...), os.Environ())
	}}
}

func (a *app) guardCommand() *cobra.Command {
	return &cobra.Command{Use: "guard", DisableFlagParsing: true, RunE: func(_ *cobra.Command, args []string) error {
		return exitcode.Silent(child.Guard(args))
	}}
}

func (a *app) sandboxCommand() *cobra.Command {
	return &cobra.Command{Use: "sandbox", DisableFlagParsing: true, RunE: func(_ *cobra.Command, args []string) error {
		return exitcode.Silent(sandbox.Launch(args))
	}}
}

func (a *app) leftoversCommand() *cobra.Command {
	return &cobra.Command{Use: "leftovers", Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		return child.ServeLeftovers(a.In, a.Out)
	}}
}

// untilParentEnds is ctx, ended also when stdin reaches its end: the parent of
// a server holds the other end, and its death must end the server.
func untilParentEnds(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with the process
		_, _ = io.Copy(io.Discard, os.Stdin) // an error is an end too
		cancel(errors.New("the parent process ended"))
	}()
	return ctx
}
