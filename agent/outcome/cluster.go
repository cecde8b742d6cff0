package outcome

import (
	"regexp"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Ray and the kubelet end jobs for host memory themselves, so the kernel's log shows nothing.

var (
	rayKill = lazyregexp.New(`[1-9][0-9]*workers\(tasks/actors\)killedduetomemorypressure|killedduetothenoderunninglowonmemory|` +
		`rayoutofmemoryerror:morethan|raykilled(?:this|[0-9]+)worker`)
	rayUsage = lazyregexp.New(`(?:was|isused\()([0-9.]+)(?:gb)?/([0-9.]+)gb`)
)

func readRayKill(f Folded) (Reading, bool) {
	if !f.Has("memorypressure", "lowonmemory", "rayoutofmemoryerror", "memoryusagethreshold") ||
		!rayKill().MatchString(f.Compact) {
		return Reading{}, false
	}
	says := "Ray ended the worker because the host's RAM was nearly full"
	if m := rayUsage().FindStringSubmatch(f.Compact); m != nil {
		says += " (" + m[1] + " of " + m[2] + " GB in use)"
	}
	return Reading{Kind: KindHostOOMKill, Says: says + "; this is not about GPU memory. " +
		"Give the node more RAM, run fewer tasks on it at once (raise num_cpus for each), or offload less to the CPU."}, true
}

var (
	fullVolume = lazyregexp.New(`usageofemptydirvolume\W*([a-z0-9-]{1,63}?)\W*exceedsthelimit\W*(?:([0-9.]+)([kmgt]))?`)
	// memoryVolumeName is what people call a volume in RAM.
	memoryVolumeName = lazyregexp.New(`shm|mem|tmpfs|ramdisk`)
	notAlphanumeric  = lazyregexp.New(`[^a-z0-9]+`)
)

// readFullVolume reads the eviction of a pod whose emptyDir in RAM outgrew its limit.
func readFullVolume(f Folded) (Reading, bool) {
	if !f.Has("usageofemptydirvolume") {
		return Reading{}, false
	}
	m := fullVolume().FindStringSubmatch(f.Compact)
	if m == nil || !isVolumeInMemory(m[1], f.Compact) {
		return Reading{}, false
	}
	r := Reading{Kind: KindHostOOMKill, Says: "Kubernetes evicted the pod because its shared memory (volume " + m[1] +
		") went over its limit{}; " +
		"this is host RAM, not GPU memory. Raise the volume's sizeLimit and the pod's memory limit with it, or use fewer loader workers."}
	if m[2] != "" {
		r.Allowed, _ = ParseSize(m[2], m[3])
	}
	return r, true
}

// isVolumeInMemory goes by the pod as kubectl describes it or prints it, and else by the volume's name.
func isVolumeInMemory(name, text string) bool {
	name, text = strings.ReplaceAll(name, "-", ""), notAlphanumeric().ReplaceAllString(text, "")
	if m := regexp.MustCompile(name + `typeemptydir[a-z]{0,80}?medium(memory)?`).FindStringSubmatch(text); m != nil {
		return m[1] != ""
	}
	inSpec := regexp.MustCompile(`emptydirmediummemorysizelimit[0-9]+[a-z]{0,2}name` + name + `|name` + name + `emptydirmediummemory`)
	return inSpec.MatchString(text) || memoryVolumeName().MatchString(name)
}
