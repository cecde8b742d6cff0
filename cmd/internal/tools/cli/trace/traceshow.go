package trace

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func (a *app) traceShowCommand() *cobra.Command {
	var out, listen string
	var insecure bool
	c := &cobra.Command{Use: "show TRACE", Short: "Explore a recording in the browser, under any cap", Args: cobra.ExactArgs(1),
		Long: `Show draws a trace or PyTorch snapshot in your browser. Drag the cap to see whether
the job fits, and at which line it fails. No fleet is needed.

It serves the page on this machine until Ctrl-C. With --output it writes one HTML
file instead, which works offline. The page has no login, so any other address than
this machine's loopback needs --insecure.`,
		Example: "  fleetctl trace show L512_B1_c64.parquet\n  fleetctl trace show snapshot.pickle --output run.html",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkShowTarget(out, listen, insecure); err != nil {
				return err
			}
			progress, stop := cli.ShowProgress(a.Err, "analyzing "+args[0])
			defer stop()
			file, err := web.OpenFile(args[0], a.Logger(), endsWith(cmd.Context()))
			if errors.Is(err, trace.ErrFormat) || errors.Is(err, os.ErrNotExist) {
				return exitcode.WrongInput(err)
			}
			if err != nil {
				return exitcode.WrongInput(fmt.Errorf("%s: %w", args[0], err))
			}
			if out != "" {
				progress("replaying the run under each setting")
				return a.writeRun(cmd.Context(), file, out, stop)
			}
			stop()
			listener, err := net.Listen("tcp", listen)
			if err != nil {
				return fmt.Errorf("serve the view: %w: choose another address with --listen", err)
			}
			fmt.Fprintf(a.Err, "open http://%s/ in a browser; press Ctrl-C to stop\n", listener.Addr())
			if a.JSON {
				if err := cli.WriteJSON(a.Out, map[string]string{"url": fmt.Sprintf("http://%s/", listener.Addr())}); err != nil {
					return errors.Join(err, listener.Close())
				}
			}
			return node.ServeHTTP(cmd.Context(), listener, file)
		}}
	c.Flags().StringVarP(&out, "output", "o", "", "write one HTML file instead of serving the page")
	c.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "address to serve on")
	c.Flags().BoolVar(&insecure, "insecure", false, "allow --listen on the network, without TLS or login")
	return c
}

// checkShowTarget refuses, before the slow analysis, a file or an address that the page must not go to.
func checkShowTarget(out, listen string, insecure bool) error {
	switch {
	case out != "":
		return pageFile.Check(out)
	case !insecure && !config.IsLoopback(listen):
		return exitcode.Usagef("--listen %s would show the recording, with its file names and stacks, to the network "+
			"without TLS or login: listen on 127.0.0.1 and forward the port with ssh -L, or add --insecure", listen)
	}
	return nil
}

// writeRun writes the file whole, or leaves what was there.
func (a *app) writeRun(ctx context.Context, file *web.File, out string, stopProgress func()) error {
	if err := pageFile.Write(out, func(w io.Writer) error { return file.Write(w, endsWith(ctx)) }); err != nil {
		return err
	}
	stopProgress()
	if a.JSON {
		return cli.WriteJSON(a.Out, map[string]string{"file": out})
	}
	fmt.Fprintf(a.Err, "wrote %s: open it in a browser\n", out)
	return nil
}
