package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"
)

// kaiConfigPath is the object in which KAI's Helm chart stores its settings.
const kaiConfigPath = "/apis/kai.scheduler/v1/configs/kai-config"

// kaiConfigTimeout keeps a pod's whole wait below the timeoutSeconds of deploy/kubernetes.
const kaiConfigTimeout = time.Second

// KAIConfig reads KAI's settings from the Kubernetes API server.
type KAIConfig struct {
	Client *http.Client
	Server string
	// TokenFile is read for each request, because the kubelet renews it.
	TokenFile string
}

// checkSharing returns an error unless KAI is known to admit pods that share a GPU. A nil KAIConfig assumes so.
func (k *KAIConfig) checkSharing(ctx context.Context) error {
	if k == nil {
		return nil
	}
	var config struct {
		Spec struct{ Admission struct{ GPUSharing bool } }
	}
	if err := k.read(ctx, &config); err != nil {
		return fmt.Errorf("cannot read whether KAI shares GPUs: %w", err)
	}
	if !config.Spec.Admission.GPUSharing {
		return errors.New("KAI was installed without global.gpuSharing=true, and would deny a pod that shares a GPU")
	}
	return nil
}

func (k *KAIConfig) read(ctx context.Context, config any) error {
	token, err := os.ReadFile(k.TokenFile)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kaiConfigTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(k.Server, "/")+kaiConfigPath, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	response, err := k.Client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", kaiConfigPath, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(config)
}
