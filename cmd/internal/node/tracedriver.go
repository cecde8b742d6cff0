package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/dir"
	"github.com/oomfleet/oomfleet/storage/trace/s3x"
)

// envRoleURL is where AWS's own tools ask for a role's keys, if not at the usual address.
const envRoleURL = "AWS_EC2_METADATA_SERVICE_ENDPOINT"

// newS3Driver returns the driver of the S3 service, and sends nothing yet. The fleet's own
// keys go before those of AWS, so that a machine may have both.
func newS3Driver(t config.Traces) (*s3x.Driver, error) {
	access, key, err := t.Keys()
	c := s3x.Config{URL: t.URL, PublicURL: t.PublicURL, Bucket: t.Bucket, Region: t.Region, CAFile: t.CAFile, Checksum: t.Checksum, PathStyle: t.PathStyle,
		AccessKey: access, SecretKey: key.Reveal()}
	switch {
	case err != nil:
		return nil, exitcode.WrongInput(err)
	case access != "":
	case t.Role:
		c.KeysFrom, c.RoleURL = s3x.KeysFromRole, os.Getenv(envRoleURL)
	default:
		c.KeysFrom = s3x.KeysFromAWS
	}
	return s3x.New(c)
}

// newUntriedDriver returns the driver of a store that cannot be used yet.
func newUntriedDriver(t config.Traces) (trace.Driver, error) {
	if t.Dir != "" {
		return dir.NewUnprepared(t.Dir)
	}
	return newS3Driver(t)
}

// BucketKeepsDeleted reports whether the trace store is known to be a bucket in which deleting frees no space.
func BucketKeepsDeleted(ctx context.Context, t config.Traces) bool {
	driver, err := newS3Driver(t)
	if t.Dir != "" || err != nil {
		return false
	}
	defer driver.Close()
	return driver.KeepsDeleted(ctx)
}

// folderDriver opens a store in a folder.
func folderDriver(folder string, mayMake bool, log *slog.Logger) (trace.Driver, error) {
	driver, err := dir.Open(folder)
	isAbsent := errors.Is(err, trace.ErrNoFolder)
	if isAbsent && !mayMake {
		const advice = "mount it, start a new fleet's coordinators first, " +
			"or if it is lost, run fleetctl trace heal --new-store"
		return nil, fmt.Errorf("open the trace store: %w: %s", err, advice)
	}
	if isAbsent {
		driver, err = dir.New(folder)
	}
	if err != nil {
		return nil, fmt.Errorf("open the trace store: %w: check traces.dir in the configuration", err)
	}
	if isAbsent { // nothing tells a new fleet's folder from an empty mount point
		log.Warn("made a new trace store; if its folder is a network folder that is not mounted, mount it now, "+
			"or traces go to this machine's own disk", "dir", folder)
	}
	return driver, nil
}

// traceDriver opens the store itself.
func traceDriver(ctx context.Context, t config.Traces, mayMake bool, log *slog.Logger) (trace.Driver, error) {
	if t.Dir != "" {
		return folderDriver(t.Dir, mayMake, log)
	}
	driver, err := newS3Driver(t)
	if err == nil && mayMake {
		_, err = driver.Prepare(ctx)
	} else if err == nil {
		err = driver.FindKeys()
	}
	switch {
	case errors.Is(err, s3x.ErrNoKeys):
		return nil, exitcode.Usagef("the trace store's keys are missing: set traces.keys_file to a file with ACCESS_KEY:SECRET_KEY, set $%s and $%s, use the standard AWS credentials, or set traces.role: true to use this machine's IAM role: %w",
			config.EnvAccessKey, config.EnvSecretKey, err)
	case errors.Is(err, s3x.ErrAssumedRole), errors.As(err, new(*exitcode.Error)):
		return nil, exitcode.WrongInput(err)
	case err != nil:
		return nil, fmt.Errorf("open the trace store: %w: %s", err, storeAdvice(t, err))
	}
	return driver, nil
}

// storeAdvice says what to do about an S3 service that cannot be opened.
func storeAdvice(t config.Traces, err error) string {
	const look = "check the traces section of the configuration"
	switch {
	case errors.Is(err, trace.ErrNoBucket):
		return "a new fleet's coordinators make it, and fleetctl trace heal makes one that is lost; or " + look
	case !errors.Is(err, trace.ErrRefused) && !errors.Is(err, trace.ErrClockSkew):
		return "make sure that it is running, or " + look
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "the key for that file is traces.ca_file"
	case os.Getenv(config.EnvAccessKey) != "":
		return fmt.Sprintf("%s; the keys are from $%s and $%s", look, config.EnvAccessKey, config.EnvSecretKey)
	case t.KeysFile != "":
		return look + "; the keys are from " + t.KeysFile
	}
	return look + "; the keys are from the standard AWS credentials (fleetctl help services)"
}

// OpenTraces opens the trace store of a configuration and tries it. agent, if
// not empty, is the name of one: its keys may do no more than put and read
// traces, so it lists and deletes nothing. It makes the folder or the bucket if that is missing.
func OpenTraces(ctx context.Context, t config.Traces, agent string, log *slog.Logger) (*trace.Store, error) {
	return openTraces(ctx, t, agent, true, log)
}

// ReopenTraces is OpenTraces for a fleet that has had a store. It makes none: in the place of one that is only away,
// a new one would lack all traces, and hide those that it takes.
func ReopenTraces(ctx context.Context, t config.Traces, agent string, log *slog.Logger) (*trace.Store, error) {
	return openTraces(ctx, t, agent, false, log)
}

func openTraces(
	ctx context.Context, t config.Traces, agent string, mayMake bool, log *slog.Logger,
) (*trace.Store, error) {
	if agent != "" {
		t = t.ForAgent()
	}
	driver, err := traceDriver(ctx, t, mayMake, log)
	if err != nil {
		return nil, err
	}
	store := trace.NewStore(driver).WithClock(time.Now)
	if agent != "" {
		err = store.CanaryPut(ctx, agent)
	} else {
		err = store.Canary(ctx)
	}
	if errors.Is(err, trace.ErrRefused) && t.Dir == "" {
		return nil, fmt.Errorf("test the trace store: %w: %s", err, storeAdvice(t, err))
	}
	if err != nil {
		return nil, fmt.Errorf("test the trace store: %w", err)
	}
	return store, nil
}
