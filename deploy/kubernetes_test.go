package deploy_test

import (
	"os"
	"regexp"
	"testing"
)

func TestAgentPodSuitsDataLoadersAndTheGPUOperator(t *testing.T) {
	manifest, err := os.ReadFile("kubernetes/agent.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for pattern, why := range map[string]string{
		`name: shm, mountPath: /dev/shm\}`:      "a pod's own /dev/shm is too small for data loaders",
		`name: shm, emptyDir: \{medium: Memory`: "shared memory on a disk is slow",
		`gpuPodDeletion\.deleteEmptyDir=true`:   "users must learn that an emptyDir blocks the GPU Operator's driver upgrade",
	} {
		if !regexp.MustCompile(pattern).Match(manifest) {
			t.Errorf("agent.yaml lacks %s: %s", pattern, why)
		}
	}
}
