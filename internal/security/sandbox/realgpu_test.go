package sandbox

import (
	"maps"
	"os"
	"strings"
	"testing"
)

// driverScript does what CUDA does when it starts, and connects to a server. Its arguments are that server's port,
// the socket of an MPS server, and a folder in shared memory.
const driverScript = `import os, socket, sys, threading
with open(f"/proc/self/task/{threading.get_native_id()}/comm", "w") as name:
    name.write("cuda-worker")
os.close(os.open("/dev/random", os.O_RDWR))
socket.create_connection(("127.0.0.1", int(sys.argv[1]))).close()
socket.socket(socket.AF_UNIX).connect(sys.argv[2])
open(sys.argv[3] + "/segment", "w").close()
print(socket.gethostname(), os.environ["HF_HUB_OFFLINE"])`

func TestAJobOnARealGPUReachesItsDriverAndTheNetwork(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	pipes := makeFolder(t, "/tmp")
	port := strings.TrimPrefix(startServers(t, pipes+"/control")[0], "TCP_PORT=")
	t.Setenv("CUDA_MPS_PIPE_DIRECTORY", pipes)
	t.Setenv("HF_HUB_OFFLINE", "0")

	inEachModeOfAGPU(t, true, func(j keptJob) {
		inMemory := makeFolder(j.T, sharedMemory)
		j.write("job.py", driverScript)

		j.expect("python3 job.py "+port+" "+pipes+"/control "+inMemory, host+" 0")
		if !exists(inMemory + "/segment") {
			j.Error("other processes do not see its shared memory")
		}
	})
}

func TestAJobOnARealGPUFillsItsCachesAndChangesNoOtherFile(t *testing.T) {
	inEachModeOfAGPU(t, true, func(j keptJob) {
		home := makeFolder(j.T, "/tmp")
		write(j.T, home+"/.cache/old", "")
		write(j.T, home+"/best.pt", "real")
		j.write("model.pt", "real")
		j.write("inbox/1", "real")
		j.Setenv("HOME", home)
		j.Setenv("XDG_CACHE_HOME", "")
		j.Setenv("HF_HOME", j.folder)
		before := describeFiles(j.T, j.folder, home+"/best.pt")

		j.expect(`echo short | tee model.pt "$HOME/best.pt" "${XDG_CACHE_HOME:-$HOME/.cache}/new"; rm inbox/1`, "short")
		j.expect(`cat model.pt "$HOME/best.pt"; ls inbox`, "short short")

		if after := describeFiles(j.T, j.folder, home+"/best.pt"); !maps.Equal(before, after) {
			j.Errorf("the real files were\n%v\nand are\n%v", before, after)
		}
		if !exists(home + "/.cache/new") {
			j.Error("a download would be lost")
		}
	})
}
