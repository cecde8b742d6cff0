package deploy_test

import (
	"os"
	"regexp"
	"strconv"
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

// The leader sizes its replays by GOMEMLIMIT, or else by the whole node.
func TestACoordinatorStaysWithinTheMemoryThatItRequests(t *testing.T) {
	manifest, err := os.ReadFile("kubernetes/coordinator.yaml")
	if err != nil {
		t.Fatal(err)
	}
	readNumber := func(pattern string) int {
		found := regexp.MustCompile(pattern).FindSubmatch(manifest)
		if found == nil {
			t.Fatalf("coordinator.yaml lacks %s", pattern)
		}
		n, err := strconv.Atoi(string(found[1]))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	limit := readNumber(`GOMEMLIMIT, value: (\d+)MiB`)
	request := readNumber(`requests: \{.*memory: (\d+)Gi`) << 10
	if limit > request*9/10 { // the limit is soft, and leaves out the program's own code
		t.Errorf("it may take %d MiB, and requests %d", limit, request)
	}
}
