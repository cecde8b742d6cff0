//go:build long

package schedulertest

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"syscall"
	"testing"
)

// podSpec is what startPod reads of one.
type podSpec struct {
	SecurityContext struct{ RunAsUser, FSGroup uint32 }
	Containers      []struct {
		Args         []string
		EnvFrom      []struct{ SecretRef struct{ Name string } }
		VolumeMounts []struct{ Name, MountPath string }
	}
	Volumes []struct {
		Name      string
		ConfigMap struct{ Name string }
		Secret    struct {
			SecretName  string
			DefaultMode os.FileMode
		}
	}
}

func get[T any](t *testing.T, m *machine, object, field string) (value T) {
	t.Helper()
	check(t, json.Unmarshal([]byte(m.run(t, "kubectl", "-n", "oomfleet", "get", object, "-o", "jsonpath={"+field+"}")), &value))
	return value
}

// startPod stands in for a kubelet: it runs the command of a workload that the API server
// holds, with its volumes as folders. Under root, owners and the user are the pod's too.
func startPod(t *testing.T, m *machine, workload, name string, more ...string) daemon {
	spec := get[podSpec](t, m, workload, ".spec.template.spec")
	container, ids := spec.Containers[0], spec.SecurityContext
	own := func(file string, mode os.FileMode) {
		if os.Geteuid() == 0 {
			check(t, os.Chown(m.at(file), 0, int(ids.FSGroup)))
		} else {
			mode &= 0o700
		}
		check(t, os.Chmod(m.at(file), mode))
	}
	oldNew := []string{"$(POD_NAME)", name, "$(NODE_NAME)", "node-of-" + name, m.dir, m.dir}
	for _, mount := range container.VolumeMounts {
		folder := name + "/" + mount.Name
		check(t, os.MkdirAll(m.at(folder), 0o755))
		own(folder, 0o775)
		oldNew = append(oldNew, mount.MountPath, m.at(folder))
	}
	here := strings.NewReplacer(oldNew...).Replace
	for _, v := range spec.Volumes {
		folder := name + "/" + v.Name + "/"
		if v.ConfigMap.Name != "" {
			for file, text := range get[map[string]string](t, m, "configmap/"+v.ConfigMap.Name, ".data") {
				m.write(t, folder+file, here(text), 0o644)
			}
		}
		if v.Secret.SecretName != "" {
			for file, text := range get[map[string][]byte](t, m, "secret/"+v.Secret.SecretName, ".data") {
				m.write(t, folder+file, string(text), 0o600)
				own(folder+file, v.Secret.DefaultMode)
			}
		}
	}
	args := []string{"fleetctl"}
	for _, arg := range container.Args {
		args = append(args, here(arg))
	}
	c := m.command(context.Background(), t, append(args, more...)...)
	c.Env = []string{"HOME=" + m.at(name)}
	for _, from := range container.EnvFrom {
		for variable, value := range get[map[string][]byte](t, m, "secret/"+from.SecretRef.Name, ".data") {
			c.Env = append(c.Env, variable+"="+string(value))
		}
	}
	if os.Geteuid() == 0 {
		c.SysProcAttr.Credential = &syscall.Credential{Uid: ids.RunAsUser, Gid: ids.FSGroup}
	}
	return m.startCommand(t, c)
}
