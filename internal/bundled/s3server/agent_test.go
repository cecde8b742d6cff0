package s3server_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/oomfleet/oomfleet/internal/bundled/s3server"
	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
	"github.com/oomfleet/oomfleet/internal/test/tracetest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/s3x"
)

func TestTheAgentsKeyStoresRecordingsAndDestroysNothing(t *testing.T) {
	account := s3server.Agent{AccessKey: "agent", SecretKey: "a-secret-of-the-agents", Bucket: "fleet"}
	server := s3servertest.Start(t, s3servertest.Options{Agent: account})
	connect := func(bucket, access, secret string) *s3x.Driver {
		driver, err := s3x.New(s3x.Config{URL: server.URL(), Bucket: bucket, AccessKey: access, SecretKey: secret})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(driver.Close)
		return driver
	}
	owner := connect("fleet", s3servertest.AccessKey, s3servertest.SecretKey)
	agent := connect("fleet", account.AccessKey, account.SecretKey)
	ctx := t.Context()
	events, meta := tracetest.Sample(1)
	ownerOfOther := connect("other", s3servertest.AccessKey, s3servertest.SecretKey)
	err := errors.Join(owner.EnsureBucket(ctx), ownerOfOther.EnsureBucket(ctx))
	ref, errTrace := trace.NewStore(agent).PutTrace(ctx, events, meta)
	_, errAgain := trace.NewStore(agent).PutTrace(ctx, events, meta)
	_, errEvidence := trace.NewStore(agent).PutEvidence(ctx, proto.Result{})
	program, errProgram := trace.NewStore(owner).PutProgram(ctx, []byte("{}"))
	err = errors.Join(err, errTrace, errAgain, errEvidence, errProgram, trace.NewStore(agent).CanaryPut(ctx, "agent"))
	if err != nil {
		t.Fatal(err)
	}

	key := "traces/" + string(ref.Digest) + ".parquet"
	other := []byte("other contents")
	ownName := string(trace.DigestOf(other))
	put := func(driver *s3x.Driver, key string) error {
		return driver.Put(ctx, key, bytes.NewReader(other), trace.Info{Size: proto.Bytes(len(other))})
	}
	keys := credentials.NewStaticV4(account.AccessKey, account.SecretKey, "")
	core, err := minio.NewCore(server.Addr, &minio.Options{Creds: keys, Region: "us-east-1"})
	if err = errors.Join(err, put(agent, "canary/"+ownName+".txt")); err != nil {
		t.Fatal(err)
	}
	_, errCopy := core.Client.CopyObject(ctx, minio.CopyDestOptions{Bucket: "fleet", Object: key},
		minio.CopySrcOptions{Bucket: "fleet", Object: "canary/" + ownName + ".txt"})
	_, errParts := core.NewMultipartUpload(ctx, "fleet", key, minio.PutObjectOptions{})
	_, errRead := trace.NewStore(agent).GetProgram(ctx, program)
	agentInOther := connect("other", account.AccessKey, account.SecretKey)
	for what, err := range map[string]error{
		"overwrite a trace":     put(agent, key),
		"copy over a trace":     errCopy,
		"upload parts over one": errParts,
		"delete a trace":        agent.Delete(ctx, key),
		"store a memory model":  put(agent, "programs/"+ownName+".json"),
		"read a memory model":   errRead,
		"mark the store":        put(agent, "fleets/"+ownName+".txt"),
		"write another bucket":  put(agentInOther, "traces/"+ownName+".parquet"),
		"make a bucket":         connect("new", account.AccessKey, account.SecretKey).EnsureBucket(ctx),
	} {
		if answer, _ := errors.AsType[minio.ErrorResponse](err); answer.Code != minio.AccessDenied {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, _, err := trace.NewStore(owner).GetTrace(ctx, ref.Digest); err != nil {
		t.Errorf("the trace has suffered: %v", err)
	}
}
