// Command fleetctl is all of OOMFleet in one binary: the coordinator and the
// agent as services, a whole fleet on one machine for trying out, and the
// commands for operators, schedulers and the people whose jobs run out of
// memory.
//
// Exit codes: 0 done (an out-of-memory is a result), 1 it failed, 2 wrong usage
// or input, 3 done but some cells failed or a comparison found a change.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	clustercmd "github.com/oomfleet/oomfleet/cmd/internal/cli/cluster"
	coefficientscmd "github.com/oomfleet/oomfleet/cmd/internal/cli/coefficients"
	matrixcmd "github.com/oomfleet/oomfleet/cmd/internal/cli/matrix"
	programcmd "github.com/oomfleet/oomfleet/cmd/internal/cli/program"
	quotacmd "github.com/oomfleet/oomfleet/cmd/internal/cli/quota"
	servecmd "github.com/oomfleet/oomfleet/cmd/internal/cli/serve"
	setupcmd "github.com/oomfleet/oomfleet/cmd/internal/cli/setup"
	doctorcmd "github.com/oomfleet/oomfleet/cmd/internal/tools/cli/doctor"
	fitcmd "github.com/oomfleet/oomfleet/cmd/internal/tools/cli/fit"
	measurecmd "github.com/oomfleet/oomfleet/cmd/internal/tools/cli/measure"
	plancmd "github.com/oomfleet/oomfleet/cmd/internal/tools/cli/plan"
	tracecmd "github.com/oomfleet/oomfleet/cmd/internal/tools/cli/trace"
)

// version is set at build time (-X main.version=...).
var version = ""

func program() cli.Program {
	return cli.Program{Version: version, Groups: []func(*cli.App) []*cobra.Command{
		clustercmd.Commands,
		coefficientscmd.Commands,
		doctorcmd.Commands,
		fitcmd.Commands,
		matrixcmd.Commands,
		measurecmd.Commands,
		plancmd.Commands,
		programcmd.Commands,
		quotacmd.Commands,
		servecmd.Commands,
		setupcmd.Commands,
		tracecmd.Commands,
	}}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := program().Run(ctx, os.Args[1:], cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
	stop()
	os.Exit(code)
}
