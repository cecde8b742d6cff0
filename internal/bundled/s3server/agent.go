package s3server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"math"
	"os"
	"path"
	"strings"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
)

// Agent is the account of a fleet's agents, whose keys their jobs can read. It may list one bucket, and read and
// store what agents store there. Each of its objects must be named by the SHA-256 of its contents, so it can destroy
// nothing. The zero value is no account.
type Agent struct {
	AccessKey, SecretKey string
	Bucket               string
}

func errDenied() error { return s3err.GetAPIError(s3err.ErrAccessDenied) }

func (b *folderBackend) isAgent(ctx context.Context) bool {
	account, _ := ctx.Value("account").(auth.Account) // versitygw's own backends read it there too
	return b.agent.AccessKey != "" && account.Access == b.agent.AccessKey
}

// GetBucketPolicy gives the agents' bucket the policy that "fleetctl help services" has for other services.
func (b *folderBackend) GetBucketPolicy(ctx context.Context, bucket string) ([]byte, error) {
	if !b.isAgent(ctx) || bucket != b.agent.Bucket {
		return b.Posix.GetBucketPolicy(ctx, bucket)
	}
	allow := func(actions []string, resources ...string) map[string]any {
		principal := map[string][]string{"AWS": {b.agent.AccessKey}}
		return map[string]any{"Effect": "Allow", "Principal": principal, "Action": actions, "Resource": resources}
	}
	name := "arn:aws:s3:::" + bucket
	return json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": []any{
		allow([]string{"s3:PutObject", "s3:GetObject"}, name+"/traces/*", name+"/evidence/*", name+"/canary/*"),
		allow([]string{"s3:ListBucket"}, name),
	}})
}

// CopyObject refuses agents. To a policy it is the same as PutObject, but nothing would check its contents.
func (b *folderBackend) CopyObject(
	ctx context.Context, in s3response.CopyObjectInput,
) (s3response.CopyObjectOutput, error) {
	if b.isAgent(ctx) {
		return s3response.CopyObjectOutput{}, errDenied()
	}
	return b.Posix.CopyObject(ctx, in)
}

// CreateMultipartUpload refuses agents, as CopyObject does.
func (b *folderBackend) CreateMultipartUpload(
	ctx context.Context, in s3response.CreateMultipartUploadInput,
) (s3response.InitiateMultipartUploadResult, error) {
	if b.isAgent(ctx) {
		return s3response.InitiateMultipartUploadResult{}, errDenied()
	}
	return b.Posix.CreateMultipartUpload(ctx, in)
}

// digestIn returns the digest in a key like traces/DIGEST.parquet, or "" for a key of another form.
func digestIn(key string) string {
	_, name, _ := strings.Cut(key, "/")
	digest := strings.TrimSuffix(name, path.Ext(name))
	if len(digest) != 2*sha256.Size || strings.Contains(name, "/") {
		return ""
	}
	return digest
}

func hasDigest(file *os.File, digest string) bool {
	hash := sha256.New()
	_, err := io.Copy(hash, io.NewSectionReader(file, 0, math.MaxInt64))
	return err == nil && hex.EncodeToString(hash.Sum(nil)) == digest
}

// accounts has the agents' account beside the one that may do everything.
type accounts struct {
	auth.IAMService
	agent auth.Account
}

func newAccounts(config Config) accounts {
	root := auth.Account{Access: config.AccessKey, Secret: config.SecretKey, Role: auth.RoleAdmin}
	agent := auth.Account{Access: config.Agent.AccessKey, Secret: config.Agent.SecretKey, Role: auth.RoleUser}
	return accounts{auth.NewIAMServiceSingle(root), agent}
}

// GetUserAccount returns the account of an access key.
func (a accounts) GetUserAccount(access string) (auth.Account, error) {
	if access == a.agent.Access {
		return a.agent, nil
	}
	return a.IAMService.GetUserAccount(access)
}
