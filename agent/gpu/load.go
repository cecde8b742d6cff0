//go:build !nonvml

package gpu

import (
	"fmt"
	"os"
	"regexp"

	"github.com/ebitengine/purego"
)

// libraries are where the driver puts NVML, tried in order by the loader.
var libraries = [...]string{"libnvidia-ml.so.1", "libnvidia-ml.so"}

// load opens the library and binds every entry point; one that is missing is an
// error that names it (an older driver), since calling it would end the process.
func load() (*nvml, error) {
	var handle uintptr
	var err error
	for _, name := range libraries {
		if handle, err = purego.Dlopen(name, purego.RTLD_NOW|purego.RTLD_GLOBAL); err == nil {
			break
		}
	}
	if err != nil {
		return nil, ErrNoDriver
	}
	n := &nvml{path: loadedPath()}
	for _, b := range []struct {
		symbol string
		to     any
	}{
		{"nvmlInit_v2", &n.initV2}, {"nvmlShutdown", &n.shutdown},
		{"nvmlDeviceGetCount_v2", &n.count}, {"nvmlDeviceGetHandleByIndex_v2", &n.byIndex},
		{"nvmlDeviceGetHandleByUUID", &n.byUUID}, {"nvmlDeviceGetName", &n.name}, {"nvmlDeviceGetUUID", &n.uuid},
		{"nvmlSystemGetDriverVersion", &n.driver}, {"nvmlDeviceGetMemoryInfo", &n.memory},
		{"nvmlDeviceGetComputeRunningProcesses_v3", &n.computeProc},
	} {
		at, err := purego.Dlsym(handle, b.symbol)
		if err != nil {
			return nil, fmt.Errorf("this driver's NVML has no %s: update the driver (version 510 or later)", b.symbol)
		}
		purego.RegisterFunc(b.to, at)
	}
	optional := map[string]any{
		"nvmlDeviceGetGraphicsRunningProcesses_v3": &n.graphicsProc,
		"nvmlDeviceGetMemoryInfo_v2":               &n.memoryV2,
		"nvmlDeviceGetUtilizationRates":            &n.utilization,
		"nvmlDeviceGetComputeMode":                 &n.computeMode,
		"nvmlDeviceGetMigMode":                     &n.migMode,
	}
	for symbol, to := range optional {
		if at, err := purego.Dlsym(handle, symbol); err == nil {
			purego.RegisterFunc(to, at)
		}
	}
	// The first drivers of series 535 added a field without giving the call a new version. They have the calls for
	// confidential computing, but not yet the list to which that field then moved (XuehaiPan/nvitop#79).
	_, noConfidential := purego.Dlsym(handle, "nvmlDeviceGetConfComputeMemSizeInfo")
	_, noDetailList := purego.Dlsym(handle, "nvmlDeviceGetRunningProcessDetailList")
	n.longProcessInfo = noConfidential == nil && noDetailList != nil
	return n, nil
}

var mappedLibrary = regexp.MustCompile(`(?m)/.*/libnvidia-ml\.so[.0-9]*$`)

// loadedPath returns the file from which NVML was loaded, or "" if this process cannot see it.
func loadedPath() string {
	maps, _ := os.ReadFile("/proc/self/maps")
	path := string(mappedLibrary.Find(maps))
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}
