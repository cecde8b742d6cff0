package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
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

// kaiSettings are what is known of KAI's settings.
type kaiSettings struct {
	// refusal says why a pod must not be given a shared GPU; nil if it may.
	refusal error
	// known is whether the settings were read.
	known bool
	// isolates is whether KAI's resource isolator shows a pod its share as the card's total.
	isolates bool
}

// settings reads KAI's settings. A nil KAIConfig knows none, and assumes that KAI shares GPUs.
func (k *KAIConfig) settings(ctx context.Context) kaiSettings {
	if k == nil {
		return kaiSettings{}
	}
	var config struct {
		Spec struct {
			Admission struct{ GPUSharing bool }
			Binder    struct {
				Plugins struct{ HAMiCore struct{ Enabled bool } }
			}
		}
	}
	if err := k.read(ctx, &config); err != nil {
		return kaiSettings{refusal: fmt.Errorf("cannot read whether KAI shares GPUs: %w", err)}
	}
	settings := kaiSettings{known: true, isolates: config.Spec.Binder.Plugins.HAMiCore.Enabled}
	if !config.Spec.Admission.GPUSharing {
		settings.refusal = errors.New(
			"KAI was installed without global.gpuSharing=true, and would deny a pod that shares a GPU")
	}
	return settings
}

func (k *KAIConfig) read(ctx context.Context, config any) error {
	token, err := plaintext.ReadFile(k.TokenFile)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kaiConfigTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(k.Server, "/")+kaiConfigPath, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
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
