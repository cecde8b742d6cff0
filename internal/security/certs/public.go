package certs

import (
	"encoding/pem"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

// ReadCertificates returns the certificates of a PEM file, without any key or other text that it may also hold.
func ReadCertificates(path string) (string, error) {
	text, err := plaintext.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the certificate authority: %w", err)
	}
	rest := []byte(text)
	var certificates []byte
	for {
		block, after := pem.Decode(rest)
		if block == nil {
			return string(certificates), nil
		}
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes})...)
		}
		rest = after
	}
}
