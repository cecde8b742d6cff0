// Package filelock keeps a second process out of a folder, by a lock on a file in it.
// The kernel ends the lock with the process. Start reading at Take.
package filelock

import (
	"errors"
	"os"
	"syscall"
)

// ErrHeld means that someone else has the lock.
var ErrHeld error = syscall.EWOULDBLOCK

// Lock is a lock that this process holds.
type Lock struct {
	file *os.File
}

// Take locks a file, which it makes if need be. It does not wait.
func Take(path string, mode os.FileMode) (*Lock, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, mode)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Lock{file}, nil
}

// Close ends the lock. To close the file would not be enough, because a child that is just being started shares it.
func (l *Lock) Close() error {
	return errors.Join(syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN), l.file.Close())
}
