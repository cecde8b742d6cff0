package s3x

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/oomfleet/oomfleet/internal/base/validate"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// Checksums that guard a transfer.
const (
	ChecksumCRC32C = "crc32c"
	ChecksumMD5    = "md5"
)

// maxTries is how often one request is sent. The callers have their own
// patience (an agent keeps what it could not store), so few tries suffice.
const maxTries = 4

// Config says where the store is. It never shows its secret key: not when it
// is printed in any way, logged, or put into JSON.
type Config struct {
	// URL is the store's address: http or https, a host, and a port where it
	// is not the scheme's own. No path, no user.
	URL string `json:"url"`
	// PublicURL is the store's address as those see it who fetch from it by
	// themselves (Driver.Link), in the form of URL; empty is URL, unless that is
	// an address of this machine alone.
	PublicURL string `json:"public_url,omitempty"`
	// Bucket is made when it does not exist.
	Bucket string `json:"bucket"`
	// Region is where the bucket lies; empty asks the store.
	Region string `json:"region,omitempty"`
	// AccessKey and SecretKey sign every request, or the keys that KeysFrom names.
	AccessKey string `json:"access_key"`
	SecretKey string `json:"-"`
	// KeysFrom is where to look for keys: empty is AccessKey and SecretKey alone,
	// else KeysFromAWS or KeysFromRole.
	KeysFrom string `json:"keys_from,omitempty"`
	// RoleURL is asked for a role's keys in place of AWS's own address.
	RoleURL string `json:"role_url,omitempty"`
	// CAFile holds certificates (PEM) that are trusted beside the system's.
	CAFile string `json:"ca_file,omitempty"`
	// PathStyle puts the bucket into the path (http://host/bucket). Off, it
	// goes into the host name where the store is known to want that.
	PathStyle bool `json:"path_style,omitempty"`
	// Checksum guards transfers: crc32c, or md5 for stores that refuse the newer
	// checksum headers. Empty is md5 for Google Cloud Storage, crc32c for all others.
	Checksum string `json:"checksum,omitempty"`
}

// Validate returns every problem of c at once. It reads CAFile.
func (c Config) Validate() error {
	_, badURL := c.endpoint()
	errs := validate.Problems{badURL}
	if c.PublicURL != "" {
		_, err := endpointOf("public url", c.PublicURL)
		errs = append(errs, err)
	}
	if err := s3utils.CheckValidBucketNameStrict(c.Bucket); err != nil {
		errs.Add("the S3 bucket name %q is invalid: %w", c.Bucket, err)
	}
	switch c.KeysFrom {
	case "":
		errs.AddIf(c.AccessKey == "", "the S3 access key is empty")
		errs.AddIf(c.SecretKey == "", "the S3 secret key is empty")
	case KeysFromAWS, KeysFromRole:
	default:
		errs.Add("the source of the S3 keys is %q, and must be %s or %s", c.KeysFrom, KeysFromAWS, KeysFromRole)
	}
	_, badCA := c.authorities()
	errs = append(errs, badCA)
	errs.AddIf(c.Checksum != "" && c.Checksum != ChecksumCRC32C && c.Checksum != ChecksumMD5,
		"the S3 checksum is %q, and must be %s or %s", c.Checksum, ChecksumCRC32C, ChecksumMD5)
	return errors.Join(errs...)
}

// endpoint takes the URL apart.
func (c Config) endpoint() (*url.URL, error) { return endpointOf("url", c.URL) }

// endpointOf takes an option's URL apart. One with a password in it is not
// repeated.
func endpointOf(option, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the S3 %s cannot be parsed", option)
	case u.User != nil:
		return nil, fmt.Errorf("the S3 %s must not contain a user or password: use the access key and secret key", option)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("the S3 %s %q must begin with http:// or https://", option, text)
	case u.Hostname() == "":
		return nil, fmt.Errorf("the S3 %s %q has no host", option, text)
	case u.Path != "" && u.Path != "/", u.RawQuery != "", u.Fragment != "":
		return nil, fmt.Errorf("the S3 %s %q must end after the host and port; the bucket has its own option", option, text)
	}
	if port := u.Port(); port != "" {
		if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
			return nil, fmt.Errorf("the S3 %s has port %s, which is not between 1 and 65535", option, port)
		}
	}
	return u, nil
}

// authorities follows CAFile, which is trusted beside the system's; nil without a CAFile.
func (c Config) authorities() (*certs.Reloader, error) {
	if c.CAFile == "" {
		return nil, nil
	}
	authorities, err := certs.Files{CA: c.CAFile}.Watch(certs.Options{SystemRoots: true})
	if err != nil {
		return nil, fmt.Errorf("the S3 ca file: %w", err)
	}
	return authorities, nil
}

// checksum is Checksum, or the one that the store is known to take. The client
// refuses to send Google's any other than md5.
func (c Config) checksum() string {
	if u, err := c.endpoint(); c.Checksum == "" && err == nil && s3utils.IsGoogleEndpoint(*u) {
		return ChecksumMD5
	}
	return cmp.Or(c.Checksum, ChecksumCRC32C)
}

// client builds the connection's parts; nothing is sent yet.
func (c Config) client(keys *credentials.Credentials) (*minio.Core, *certs.Transport, error) {
	if err := c.Validate(); err != nil {
		return nil, nil, err
	}
	u, _ := c.endpoint() // Validate has seen it
	secure := u.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, nil, err
	}
	transport.DialContext = restless(transport.DialContext)
	authorities, err := c.authorities()
	if err != nil {
		return nil, nil, err
	}
	currentTLS := func() *tls.Config { return nil } // leaves the transport as it is
	if authorities != nil {
		currentTLS = authorities.Client
	}
	reloading := certs.NewTransport(transport, currentTLS)
	lookup := minio.BucketLookupAuto
	if c.PathStyle {
		lookup = minio.BucketLookupPath
	}
	core, err := minio.NewCore(u.Host, &minio.Options{
		Creds:           keys,
		Secure:          secure,
		Transport:       reloading,
		Region:          c.Region,
		BucketLookup:    lookup,
		TrailingHeaders: c.checksum() != ChecksumMD5,
		MaxRetries:      maxTries,
	})
	if err != nil {
		return nil, nil, fmt.Errorf("the S3 url is invalid: %w", err)
	}
	// By default the client replaces AWS's hosts with their dual-stack ones, which private DNS for an IPv4 interface
	// endpoint does not cover.
	core.SetS3EnableDualstack(strings.Contains(u.Hostname(), "dualstack"))
	return core, reloading, nil
}

// String shows c without its secret key. A URL that holds a password is not
// shown either.
func (c Config) String() string {
	address := c.URL
	if _, err := c.endpoint(); err != nil {
		address = "(bad url)"
	}
	return fmt.Sprintf("%s bucket %s access key %s", address, c.Bucket, c.who())
}

// GoString is String, so that %#v shows no secret.
func (c Config) GoString() string { return c.String() }

// LogValue is String, so that a logger shows no secret.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }
