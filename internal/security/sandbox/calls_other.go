//go:build !amd64

package sandbox

func listOlderCalls() []call { return nil }
