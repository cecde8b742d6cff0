package s3x

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// ErrDenied is returned, with trace.ErrRefused, when the keys lack the right to a request.
var ErrDenied = failure.Mark(errors.New("denied access"), proto.FailureKey)

// classify puts the sentinel and the option to change in front of an error of
// the client. Errors that fit no sentinel (no connection, the store's own
// trouble) pass unchanged: they may be gone on the next try.
func (d *Driver) classify(err error) error {
	var answer minio.ErrorResponse
	if !errors.As(err, &answer) {
		return classifyConnection(err)
	}
	switch answer.Code {
	case minio.NoSuchKey:
		return fmt.Errorf("%w: %w", trace.ErrNotFound, err)
	case minio.NoSuchBucket:
		return fmt.Errorf("%w: the S3 bucket %s %w: %w", trace.ErrRefused, d.config.Bucket, trace.ErrNoBucket, err)
	case "InvalidBucketName":
		return refused(fmt.Sprintf("the S3 bucket name %s is invalid", d.config.Bucket), err)
	case "BucketAlreadyExists":
		const form = "the S3 bucket %s belongs to another account, and its policy does not admit this key: " +
			"correct the policy's principal (fleetctl help services), or choose another bucket"
		return refused(fmt.Sprintf(form, d.config.Bucket), err)
	case "ExpiredToken", "InvalidToken", "InvalidClientTokenId", "InvalidTokenId", "TokenRefreshRequired":
		return refusedKey("the S3 session token has expired or does not belong to these keys", err)
	case "InvalidAccessKeyId", "XAdminUserNotFound": // the second is versitygw's
		return refusedKey("the S3 access key is unknown to the server: "+d.config.who(), err)
	case "SignatureDoesNotMatch":
		return refusedKey("the S3 secret key does not belong to access key "+d.config.who(), err)
	case minio.AccessDenied, "AllAccessDisabled", "AccountProblem":
		return fmt.Errorf("%w: the S3 access key %s is %w to bucket %s: %w", trace.ErrRefused, d.config.who(), ErrDenied, d.config.Bucket, err)
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "IllegalLocationConstraintException", minio.InvalidRegion:
		return refused(strings.TrimSuffix("the S3 region is wrong for this bucket: "+answer.Region, ": "), err)
	case "NotImplemented", "InvalidDigest", "XAmzContentSHA256Mismatch":
		return refused("the S3 checksum type is not supported by this service: try "+ChecksumMD5, err)
	case "RequestTimeTooSkewed":
		return d.skewed(err)
	case "InsufficientStorage", "QuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded", "StorageFull":
		return fmt.Errorf("%w: %w", trace.ErrFull, err)
	}
	if answer.StatusCode == http.StatusInsufficientStorage {
		return fmt.Errorf("%w: %w", trace.ErrFull, err)
	}
	return err
}

// classifyConnection names the option behind a connection that can never work.
func classifyConnection(err error) error {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return refused("the server's certificate is signed by an unknown certificate authority: set the S3 ca file", err)
	case errors.As(err, new(x509.HostnameError)), errors.As(err, new(x509.CertificateInvalidError)):
		return refused("the S3 url does not match the server's certificate", err)
	case errors.As(err, new(tls.RecordHeaderError)), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return refused("the S3 url begins with https, but the server uses http", err)
	}
	return err
}

func refused(what string, err error) error {
	return fmt.Errorf("%w: %s: %w", trace.ErrRefused, what, err)
}

func refusedKey(what string, err error) error {
	return failure.Mark(refused(what, err), proto.FailureKey)
}

// skewed asks the store what time it is. Without an answer that is said.
func (d *Driver) skewed(err error) error {
	here := time.Now().UTC().Format(time.RFC3339)
	there := "unknown"
	if response, errGet := (&http.Client{Transport: d.transport, Timeout: 5 * time.Second}).Get(d.config.URL); errGet == nil {
		response.Body.Close()
		if date, errDate := http.ParseTime(response.Header.Get("Date")); errDate == nil {
			there = date.UTC().Format(time.RFC3339)
		}
	}
	return fmt.Errorf("%w: local time %s, S3 server time %s; check NTP on this machine: %w", trace.ErrClockSkew, here, there, err)
}
