package sandbox

import "golang.org/x/sys/unix"

// listOlderCalls returns the system calls that newer architectures have replaced.
func listOlderCalls() []call {
	first, second, both := []pathArguments{{none, 0}}, []pathArguments{{none, 1}}, []pathArguments{{none, 0}, {none, 1}}
	return []call{
		{unix.SYS_OPEN, opensFile, 1, first}, {unix.SYS_CREAT, changesFile, none, first},
		{unix.SYS_MKDIR, changesName, none, first}, {unix.SYS_RMDIR, changesName, none, first}, {unix.SYS_UNLINK, changesName, none, first},
		{unix.SYS_SYMLINK, changesName, none, second}, {unix.SYS_RENAME, changesName, none, both}, {unix.SYS_LINK, changesName, none, both},
		{unix.SYS_CHMOD, changesFile, none, first}, {unix.SYS_CHOWN, changesFile, none, first}, {unix.SYS_LCHOWN, changesFile, none, first},
		{unix.SYS_UTIME, changesFile, none, first}, {unix.SYS_UTIMES, changesFile, none, first},
	}
}
